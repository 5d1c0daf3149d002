//! Moves shards from one sender to the next, with their marks and their unsent records.
use std::sync::Arc;

use coverage::ShardSet;
use futures::future::join_all;
use model::{GroupKey, NodeId, Timestamp};
use proto::v1;
use store::StoreError;
use tonic::{Code, Status};

use super::{
    Forwarding,
    journal::Record,
    keys::RecordKey,
    marks::next_page,
    peers::Peer,
    queue::{Queue, logged},
};

/// The most records that are looked at for one page.
const PAGE_RECORDS: usize = 2000;
/// A page ends when its records have this size.
const PAGE_BYTES: usize = 4 << 20;

impl Forwarding {
    /// Holds those of `shards` that none of `peers` holds, and returns them. Of two ingesters that try this at once, at most one succeeds.
    pub(super) async fn take_over(
        &self,
        queue: &Arc<Queue>,
        shards: &ShardSet,
        peers: &[Peer],
    ) -> ShardSet {
        let held = queue.held.lock().clone();
        *queue.held.lock() = held.union(shards);
        let mut holding = Holding { queue, held };
        let get = |peer| self.get_pages(queue, shards, peer, |_| true);
        let answers = join_all(peers.iter().map(get)).await;
        let free = (answers.into_iter()).fold(shards.clone(), |free, busy| {
            free.difference(&busy.unwrap_or(ShardSet::ALL))
        });
        holding.held = holding.held.union(&free);
        free
    }

    /// Copies what the queues of `source` know of unsent pushes of `shards`. Repair needs that before it closes a hole, since timestamps alone do not find them.
    pub(crate) async fn copy_unsent(
        &self,
        source: NodeId,
        shards: &ShardSet,
    ) -> Result<(), Status> {
        let peers = self.peers(&self.node.cluster.borrow());
        let Some(peer) = peers.iter().find(|peer| peer.node == source) else {
            return Ok(());
        };
        for queue in self.all_queues() {
            match self
                .get_pages(&queue, shards, peer, |start| !start.has_marks)
                .await
            {
                Err(status) if status.code() != Code::NotFound => return Err(status),
                _ => {}
            }
        }
        Ok(())
    }

    /// Adds the pages that `peer` has of `shards`, while each `is_wanted`. Returns the shards that it holds.
    async fn get_pages(
        &self,
        queue: &Arc<Queue>,
        shards: &ShardSet,
        peer: &Peer,
        is_wanted: fn(&v1::PageStart) -> bool,
    ) -> Result<ShardSet, Status> {
        let (mut held, mut next) = (ShardSet::EMPTY, Some(v1::PageStart::default()));
        while let Some(start) = next.filter(is_wanted) {
            let request = v1::GetPageRequest {
                name: queue.name.clone(),
                shards: shards.encode(),
                start: Some(start),
            };
            let call = peer.call(request, async |mut client, request| {
                client.get_page(request).await
            });
            let answer = match call.await {
                // Earlier releases have no marks, and send only while it is their turn.
                Err(status) if status.code() == Code::Unimplemented => break,
                answer => answer?,
            };
            held = held.union(&ShardSet::decode(&answer.held).unwrap_or(ShardSet::ALL));
            let page = answer.page.unwrap_or_default();
            next = page.next;
            self.add_page(queue, page).await;
        }
        Ok(held)
    }

    /// Gives what `queue` has sent to the other ingesters, and saves it. Its sender has ended.
    pub(super) async fn hand_over(&self, queue: &Arc<Queue>) {
        let cluster = Arc::clone(&self.node.cluster.borrow());
        let held = std::mem::take(&mut *queue.held.lock());
        // Nobody may have taken the shards yet that it has let go of.
        let shards = held.union(&cluster.replicas.shards_of(self.node.id()).collect());
        let shards = {
            let families = &mut queue.shared.lock().families;
            families.release_all();
            shards.union(&families.shards())
        };
        let mut peers = self.exchange(queue, &cluster).await.peers;
        let mut next = Some(v1::PageStart::default());
        while let Some(start) = next.filter(|_| !peers.is_empty())
            && let Ok(page) = self.page(queue, shards.clone(), start).await
        {
            next = page.next;
            let request = v1::PutPageRequest {
                name: queue.name.clone(),
                page: Some(page),
            };
            let put = |peer: Peer| async {
                let call = peer.call(request.clone(), async |mut client, request| {
                    client.put_page(request).await
                });
                call.await.is_ok().then_some(peer)
            };
            peers = join_all(peers.into_iter().map(put))
                .await
                .into_iter()
                .flatten()
                .collect();
        }
        self.save_for_restart(queue).await;
    }

    pub(super) async fn page(
        &self,
        queue: &Arc<Queue>,
        shards: ShardSet,
        start: v1::PageStart,
    ) -> Result<v1::QueuePage, Status> {
        if !start.has_marks && start.key.is_none() {
            self.note_removed(queue, &shards, |_| true);
        }
        let queue = Arc::clone(queue);
        let page = self.node.offload().run(move || queue.page(&shards, start));
        logged(page.await).ok_or_else(|| Status::unavailable("reading the journal failed"))
    }

    pub(super) async fn add_page(&self, queue: &Arc<Queue>, page: v1::QueuePage) {
        let (queue, now) = (Arc::clone(queue), self.node.now());
        let add = move || {
            queue.marks.lock().add_messages(page.marks, now);
            if queue.position.lock().add_late_messages(&page.late) {
                queue.save();
            }
            let record = |one: v1::KeyedRecord| {
                Some(Record {
                    key: one.key?.into(),
                    content: one.record?,
                })
            };
            let mut records: Vec<_> = page.records.into_iter().filter_map(record).collect();
            let sent_until = *queue.sent_until.lock();
            records.retain(|record| record.due() >= sent_until);
            logged(queue.journal.add(records.iter()));
        };
        self.node.offload().run(add).await;
    }

    pub(super) async fn save_for_restart(&self, queue: &Arc<Queue>) {
        let queue = Arc::clone(queue);
        let save = move || {
            queue.save();
            queue.save_marks();
        };
        self.node.offload().run(save).await;
    }
}

impl Queue {
    /// Returns the page of `shards` that begins at `start`. Blocks.
    fn page(&self, shards: &ShardSet, start: v1::PageStart) -> Result<v1::QueuePage, StoreError> {
        let first = RecordKey::from(start.key.unwrap_or_default());
        let start_of = |has_marks, key: RecordKey| v1::PageStart {
            has_marks,
            key: Some(key.into()),
        };
        let mut page = v1::QueuePage::default();
        if start.has_marks {
            page.marks = self.marks.lock().page(shards, first.group);
            page.next =
                next_page(&page.marks).map(|group| start_of(true, RecordKey { group, ..first }));
            return Ok(page);
        }
        page.next = Some(v1::PageStart {
            has_marks: true,
            key: None,
        });
        if start.key.is_none() {
            page.late = self.position.lock().message(&self.name).late;
            page.late
                .retain(|late| shards.contains(GroupKey(late.group).shard()));
        }
        let (mut n_seen, mut n_bytes) = (0, 0);
        let is_wanted = |group: &GroupKey| group.is_pushed() && shards.contains(group.shard());
        for (&group, time) in self
            .journal
            .times()
            .range(first.group..)
            .filter(|(group, _)| is_wanted(group))
        {
            let from = if group == first.group {
                first.at
            } else {
                time.start()
            };
            for record in self.journal.scan(group, from..Timestamp::MAX)? {
                let Record { key, content } = record?;
                if (key.group, key.at) == (first.group, first.at) && key.id < first.id {
                    continue;
                }
                if n_seen == PAGE_RECORDS || n_bytes >= PAGE_BYTES {
                    page.next = Some(start_of(false, key));
                    return Ok(page);
                }
                n_seen += 1;
                if (self.marks.lock().get(group))
                    .is_none_or(|mark| !mark.records.contains_key(&key.id))
                {
                    n_bytes += prost::Message::encoded_len(&content);
                    page.records.push(v1::KeyedRecord {
                        key: Some(key.into()),
                        record: Some(content),
                    });
                }
            }
        }
        Ok(page)
    }
}

/// Sets the held shards of a queue when it is dropped, also by a sender that is aborted.
struct Holding<'a> {
    queue: &'a Queue,
    held: ShardSet,
}

impl Drop for Holding<'_> {
    fn drop(&mut self) {
        *self.queue.held.lock() = std::mem::take(&mut self.held);
    }
}
