//! Finds the pods, nodes, claims and targets that belong to the subject of an alert, and names them in the variables of the table's queries.
use std::collections::{BTreeMap, BTreeSet};

use model::{Labels, MatchOp, Matcher, TimeRange, Timestamp, format_duration};

use crate::{
    Result, SubjectKind,
    reader::{MINUTE, Reader},
    restrict::{matchers, selector},
    subject::{Origin, WORKLOAD_LABELS},
};

/// The most pods that one selector lists.
const MAX_PODS: usize = 500;

/// The namespace and the name of a pod.
pub(super) type Pod = (String, String);

/// What owns pods.
#[derive(Clone, Debug)]
pub(super) struct Workload {
    namespace: String,
    /// One of [`WORKLOAD_LABELS`].
    label: &'static str,
    pub(super) name: String,
}

/// What belongs to a subject.
#[derive(Debug, Default)]
pub(super) struct Surroundings {
    pub(super) workload: Option<Workload>,
    /// The subject itself, or the pods of its workload, claim or targets.
    pub(super) pods: BTreeSet<Pod>,
    /// The other pods of the same workload, and those on the subject's node if it has only one.
    neighbours: BTreeSet<Pod>,
    /// The names and the addresses of the nodes of the subject or of its pods.
    hosts: BTreeSet<String>,
    /// The labels of the subject's targets, unless these only report about it.
    targets: Labels,
    variables: BTreeMap<&'static str, String>,
}

impl Surroundings {
    /// Finds the surroundings at the end of `window`.
    pub(super) fn find(
        reader: &mut Reader<'_>,
        origin: &Origin,
        window: TimeRange,
    ) -> Result<Self> {
        let (mut this, at, labels) = (Self::default(), window.end(), &origin.labels);
        let kind = origin.subject().map(|subject| subject.kind);
        if !origin.is_reported()
            && ["job", "service"]
                .iter()
                .any(|name| labels.get(name).is_some())
        {
            this.targets = only(labels, &["job", "service", "namespace", "instance", "pod"]);
        }

        match kind {
            Some(SubjectKind::Pod) => this.pods.extend(pod_of(labels)),
            Some(SubjectKind::Workload) => this.add_workload(reader, labels, window)?,
            Some(SubjectKind::Volume) if labels.get("persistentvolumeclaim").is_some() => {
                let claim = matchers(&only(labels, &["namespace", "persistentvolumeclaim"]));
                this.pods = pods_of(
                    reader,
                    "kube_pod_spec_volumes_persistentvolumeclaims_info",
                    claim.clone(),
                    at,
                )?;
                this.bind("claims", &claim);
            }
            Some(SubjectKind::Node) => this.add_host(labels),
            Some(SubjectKind::Target | SubjectKind::Job) => this.add_targets(reader, at)?,
            Some(SubjectKind::Volume) | None => {}
        }
        this.add_what_pods_have(reader, at)?;
        let peers = listed(reader, &(&this.pods | &this.neighbours));
        this.bind("peers", &peers);
        if this.workload.is_some() {
            this.bind("owned", &peers);
        }
        this.add_earlier_pods(reader, window.start())?;
        this.add_nodes(reader, kind == Some(SubjectKind::Node), at)?;

        if origin.is_machine() && labels.get("mountpoint").is_some() {
            this.bind(
                "filesystems",
                &matchers(&only(labels, &["instance", "mountpoint"])),
            );
        }
        this.bind("targets", &matchers(&this.targets));
        if kind != Some(SubjectKind::Node) {
            this.bind("namespace", &matchers(&only(labels, &["namespace"])));
        }
        this.variables.extend([
            ("begin", window.start().as_seconds().floor().to_string()),
            ("end", at.as_seconds().ceil().to_string()),
            (
                "window",
                format_duration(at.floor(MINUTE) - window.start().floor(MINUTE)),
            ),
        ]);
        Ok(this)
    }

    /// Replaces each variable in `query`, such as `$pods`. Returns `None` if the subject has no such thing.
    pub(super) fn substitute(&self, query: &str) -> Option<String> {
        let mut pieces = query.split('$');
        let mut text = pieces.next()?.to_owned();
        for piece in pieces {
            let rest = piece.trim_start_matches(|c: char| c.is_ascii_lowercase());
            text += match &piece[..piece.len() - rest.len()] {
                "" => "$",
                name => self.variables.get(name)?,
            };
            text += rest;
        }
        Some(text)
    }

    /// Returns true if an alert from this `origin` is about the same node, workload or targets.
    pub(super) fn includes(&self, origin: &Origin) -> bool {
        let (labels, Some(subject)) = (&origin.labels, origin.subject()) else {
            return false;
        };
        let is_near = |pod: Pod| self.pods.contains(&pod) || self.neighbours.contains(&pod);
        let is_own = |own: &Workload| {
            labels.value(own.label) == own.name && labels.value("namespace") == own.namespace
        };
        let agrees = |(name, value): (&str, &str)| labels.get(name).is_none_or(|own| own == value);
        let has_targets = labels.get("job").is_some()
            && labels.get("job") == self.targets.get("job")
            && self.targets.iter().all(agrees);
        match subject.kind {
            SubjectKind::Node => self.hosts.contains(host_of(&subject.name)),
            SubjectKind::Pod => pod_of(labels).is_some_and(is_near),
            SubjectKind::Workload => self.workload.as_ref().is_some_and(is_own),
            SubjectKind::Volume => false,
            SubjectKind::Target | SubjectKind::Job => {
                has_targets
                    || pod_of(labels).is_some_and(is_near)
                    || self.hosts.contains(host_of(&subject.name))
            }
        }
    }

    fn bind(&mut self, variable: &'static str, matchers: &[Matcher]) {
        if !matchers.is_empty() {
            let texts = Vec::from_iter(matchers.iter().map(Matcher::to_string));
            self.variables.insert(variable, texts.join(","));
        }
    }

    fn add_host(&mut self, labels: &Labels) {
        let name = labels.get("node").or(labels.get("instance"));
        self.hosts.extend(name.map(|name| host_of(name).to_owned()));
    }

    fn add_workload(
        &mut self,
        reader: &mut Reader<'_>,
        labels: &Labels,
        window: TimeRange,
    ) -> Result<()> {
        let at = window.end();
        let named = |label: &'static str| {
            Some(Workload {
                namespace: labels.value("namespace").to_owned(),
                label,
                name: labels.get(label)?.to_owned(),
            })
        };
        self.workload = WORKLOAD_LABELS.into_iter().find_map(named);
        if labels.get("horizontalpodautoscaler").is_some() {
            let own = matchers(&only(labels, &["namespace", "horizontalpodautoscaler"]));
            let infos = series_of(reader, "kube_horizontalpodautoscaler_info", own, at)?;
            let scaled =
                |info: &Labels| Workload::of(info, "scaletargetref_kind", "scaletargetref_name");
            self.workload = infos.first().and_then(scaled).or(self.workload.take());
        }
        if let Some(workload) = &self.workload {
            self.pods = workload.pods(reader, at)?;
        }

        // Kubernetes keeps the pods that have ended, also for months.
        let mut ended = listed(reader, &self.pods);
        if !ended.is_empty() {
            ended.extend(any_of("phase", ["Failed", "Succeeded"].into_iter()));
            let query = selector("kube_pod_status_phase", ended) + " == 1";
            let old = reader.instant(&query, window.start())?;
            let old = BTreeSet::from_iter(old.iter().filter_map(|(labels, _)| pod_of(labels)));
            self.pods.retain(|pod| !old.contains(pod));
        }
        Ok(())
    }

    /// Binds the pods with which those of the subject are compared. Without a known workload, their names differ only in the last part.
    fn add_earlier_pods(&mut self, reader: &mut Reader<'_>, begin: Timestamp) -> Result<()> {
        let earlier = match (&self.workload, self.pods.first()) {
            (Some(workload), _) => workload.pods(reader, begin)?,
            (None, Some((namespace, name))) if self.pods.len() == 1 => {
                let stem = |name: &str| name.rsplit_once('-').map(|(stem, _)| stem.to_owned());
                let namespace = vec![Matcher::equal("namespace", namespace)];
                let mut all = BTreeSet::new();
                for metric in ["kube_pod_container_info", "kube_pod_init_container_info"] {
                    all.extend(pods_of(reader, metric, namespace.clone(), begin)?);
                }
                all.retain(|(_, other)| {
                    other == name || stem(other).is_some_and(|it| Some(it) == stem(name))
                });
                all
            }
            (None, _) => self.pods.clone(),
        };
        self.bind("earlier", &listed(reader, &earlier));
        Ok(())
    }

    /// Adds the pods or machines of the subject's targets. If some of these are down, the others are left out.
    fn add_targets(&mut self, reader: &mut Reader<'_>, at: Timestamp) -> Result<()> {
        if self.targets.is_empty() {
            return Ok(());
        }
        let mut all = reader.instant(&selector("up", matchers(&self.targets)), at)?;
        if all.iter().any(|(_, up)| *up == 0.0) {
            all.retain(|(_, up)| *up == 0.0);
        }
        for (target, _) in all.iter().take(MAX_PODS + 1) {
            match pod_of(target) {
                Some(pod) => drop(self.pods.insert(pod)),
                None => self.add_host(target),
            }
        }
        Ok(())
    }

    /// Adds the workload, the nodes and the claims of the pods.
    fn add_what_pods_have(&mut self, reader: &mut Reader<'_>, at: Timestamp) -> Result<()> {
        let pods = listed(reader, &self.pods);
        if pods.is_empty() {
            return Ok(());
        }
        self.bind("pods", &pods);
        let infos = series_of(reader, "kube_pod_info", pods.clone(), at)?;
        // If some pods are not ready, the nodes of the others do not matter.
        let readiness = [&pods[..], &[Matcher::equal("condition", "true")]].concat();
        let query = selector("kube_pod_status_ready", readiness) + " == 0";
        let unready = reader.instant(&query, at)?;
        let unready = BTreeSet::from_iter(unready.iter().filter_map(|(labels, _)| pod_of(labels)));
        let matters = |info: &&Labels| {
            unready.is_empty() || pod_of(info).is_some_and(|pod| unready.contains(&pod))
        };
        let nodes = infos.iter().filter(matters).map(|info| info.get("node"));
        self.hosts.extend(nodes.flatten().map(str::to_owned));

        let pending = infos.iter().filter(|info| info.get("node").is_none());
        self.bind(
            "pending",
            &listed(reader, &pending.filter_map(pod_of).collect()),
        );

        if !self.variables.contains_key("claims") {
            let mounts = series_of(
                reader,
                "kube_pod_spec_volumes_persistentvolumeclaims_info",
                pods,
                at,
            )?;
            let values = |name: &str| any_of(name, mounts.iter().map(|mount| mount.value(name)));
            let claims = ["namespace", "persistentvolumeclaim"].map(values);
            self.bind("claims", &Vec::from_iter(claims.into_iter().flatten()));
        }

        if self.workload.is_none() {
            let owners = Vec::from_iter(owners(reader, &self.pods, at)?.into_values());
            let is_common = |first: &&Workload| owners.iter().all(|owner| owner.name == first.name);
            self.workload = owners.first().filter(is_common).cloned();
            if let Some(workload) = &self.workload {
                self.neighbours = workload.pods(reader, at)?;
            }
        }
        Ok(())
    }

    /// Adds the other names of the hosts, by which Kubernetes and the node exporter know them, and binds the workload.
    fn add_nodes(
        &mut self,
        reader: &mut Reader<'_>,
        is_subject: bool,
        at: Timestamp,
    ) -> Result<()> {
        if let Some(Workload {
            namespace,
            label,
            name,
        }) = self.workload.clone()
        {
            let namespace = Matcher::equal("namespace", &namespace);
            self.bind(
                "workload",
                &[namespace.clone(), Matcher::equal(label, &name)],
            );
            self.bind("owner", &[namespace, Matcher::equal("owner_name", &name)]);
        }
        let is_single = self.hosts.len() == 1;
        let Some(instances) = self.instances() else {
            return Ok(());
        };

        let hosts =
            |name: &str| Vec::from_iter(any_of(name, self.hosts.iter().map(String::as_str)));
        let infos = [
            selector("kube_node_info", hosts("node")),
            selector("kube_node_info", hosts("internal_ip")),
            selector("node_uname_info", vec![instances]),
            selector("node_uname_info", hosts("nodename")),
        ];
        for (info, _) in reader.instant(&infos.join(" or "), at)? {
            let names: &[&str] = match info.metric_name() {
                "kube_node_info" => &["node", "internal_ip"],
                _ => &["nodename", "instance"],
            };
            let names = names.iter().filter_map(|name| info.get(name));
            self.hosts
                .extend(names.map(|name| host_of(name).to_owned()));
        }

        let nodes = Vec::from_iter(any_of("node", self.hosts.iter().map(String::as_str)));
        let machines = Vec::from_iter(self.instances());
        self.bind("nodes", &nodes);
        self.bind("machines", &machines);
        if is_single {
            let guests = pods_of(reader, "kube_pod_info", nodes, at)?;
            if is_subject {
                self.bind("guests", &listed(reader, &guests));
                self.bind("filesystems", &machines);
            }
            self.neighbours.extend(guests);
        }
        Ok(())
    }

    /// Returns the matcher of the targets on the hosts, with any port.
    fn instances(&self) -> Option<Matcher> {
        let hosts = any_of("instance", self.hosts.iter().map(String::as_str))?;
        let pattern = format!("({})(:[0-9]+)?", hosts.value());
        Matcher::new(MatchOp::Regex, "instance", &pattern).ok()
    }
}

impl Workload {
    /// Returns the workload whose kind and name are in two labels of `series`.
    fn of(series: &Labels, kind: &str, name: &str) -> Option<Self> {
        let label = match series.value(kind) {
            "Job" => "job_name".to_owned(),
            kind => kind.to_lowercase(),
        };
        Some(Self {
            namespace: series.value("namespace").to_owned(),
            label: WORKLOAD_LABELS.into_iter().find(|known| *known == label)?,
            name: series.get(name)?.to_owned(),
        })
    }

    fn pods(&self, reader: &mut Reader<'_>, at: Timestamp) -> Result<BTreeSet<Pod>> {
        let namespace = Matcher::equal("namespace", &self.namespace);
        let own = vec![namespace.clone(), Matcher::equal("owner_name", &self.name)];
        let (metric, label) = match self.label {
            "deployment" => ("kube_replicaset_owner", "replicaset"),
            "cronjob" => ("kube_job_owner", "job_name"),
            _ => return pods_of(reader, "kube_pod_owner", own, at),
        };
        let between = series_of(reader, metric, own, at)?;
        match any_of("owner_name", between.iter().map(|one| one.value(label))) {
            Some(owners) => pods_of(reader, "kube_pod_owner", vec![namespace, owners], at),
            None => Ok(BTreeSet::new()),
        }
    }
}

/// Returns the workloads of `pods`. The Deployment stands for its `ReplicaSet`.
pub(super) fn owners(
    reader: &mut Reader<'_>,
    pods: &BTreeSet<Pod>,
    at: Timestamp,
) -> Result<BTreeMap<Pod, Workload>> {
    let selected = listed(reader, pods);
    if selected.is_empty() {
        return Ok(BTreeMap::new());
    }
    let owner = |series: &Labels| Workload::of(series, "owner_kind", "owner_name");
    let direct = series_of(reader, "kube_pod_owner", selected, at)?;
    let with_pod = |series: &Labels| Some((pod_of(series)?, owner(series)?));
    let mut owners = BTreeMap::from_iter(direct.iter().filter_map(with_pod));
    owners.retain(|pod, _| pods.contains(pod));

    let is_set = |workload: &Workload| workload.label == "replicaset";
    let names = owners
        .values()
        .filter(|one| is_set(one))
        .map(|set| &*set.name);
    if let Some(names) = any_of("replicaset", names) {
        let sets = series_of(reader, "kube_replicaset_owner", vec![names], at)?;
        for set in owners.values_mut().filter(|one| is_set(one)) {
            let is_own = |one: &&Labels| {
                one.value("replicaset") == set.name && one.value("namespace") == set.namespace
            };
            if let Some(deployment) = sets.iter().find(is_own).and_then(owner) {
                *set = deployment;
            }
        }
    }
    Ok(owners)
}

/// Returns the matchers of `pods`, or none without pods.
fn listed(reader: &mut Reader<'_>, pods: &BTreeSet<Pod>) -> Vec<Matcher> {
    if pods.len() > MAX_PODS {
        reader.warn(format!("only the first {MAX_PODS} pods were looked at"));
    }
    let pods = pods.iter().take(MAX_PODS);
    let namespaces = any_of("namespace", pods.clone().map(|pod| &*pod.0));
    Vec::from_iter(
        namespaces
            .into_iter()
            .chain(any_of("pod", pods.map(|pod| &*pod.1))),
    )
}

/// Returns `None` without values.
fn any_of<'v>(name: &str, values: impl Iterator<Item = &'v str>) -> Option<Matcher> {
    let values = BTreeSet::from_iter(values);
    values.first()?;
    Matcher::any_of(name, values).ok()
}

fn series_of(
    reader: &mut Reader<'_>,
    metric: &str,
    matchers: Vec<Matcher>,
    at: Timestamp,
) -> Result<Vec<Labels>> {
    let results = reader.instant(&selector(metric, matchers), at)?;
    Ok(results.into_iter().map(|(labels, _)| labels).collect())
}

fn pods_of(
    reader: &mut Reader<'_>,
    metric: &str,
    matchers: Vec<Matcher>,
    at: Timestamp,
) -> Result<BTreeSet<Pod>> {
    let all = series_of(reader, metric, matchers, at)?;
    Ok(all.iter().filter_map(pod_of).collect())
}

fn pod_of(labels: &Labels) -> Option<Pod> {
    Some((
        labels.value("namespace").to_owned(),
        labels.get("pod")?.to_owned(),
    ))
}

fn only(labels: &Labels, names: &[&str]) -> Labels {
    labels.filtered(|name| names.contains(&name))
}

/// Removes the port from an instance.
fn host_of(instance: &str) -> &str {
    let split = instance.rsplit_once(':');
    let with_port = split.filter(|(_, port)| port.parse::<u16>().is_ok());
    with_port.map_or(instance, |(host, _)| host)
}
