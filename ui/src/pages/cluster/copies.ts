// How many copies the samples have, in words.
import { N_SHARDS } from "../../core/cluster";
import { percent } from "../../core/format";

/** Describes a cluster in which all shards are available, and some lack copies. */
export function shortageOf(nAlone: number, nUnderreplicated: number, copies: number): string {
  const [n, what] = nAlone > 0 ? [nAlone, "only one copy"] : [nUnderreplicated, `fewer than ${copies} copies`];
  return `Every shard is available, but ${percent(n / N_SHARDS)} of them have ${what}.`;
}

/** Gives no advice while it is unknown whether there is an archive. A read-only archive gets no samples from this process. */
export function oneProcessCopies(archive: { url: string; readOnly: boolean } | undefined): string {
  const disk = "One process keeps one copy of each sample on its disk.";
  if (!archive) return disk;
  if (!archive.url) return `${disk} An archive, backups or a cluster give a second one.`;
  return archive.readOnly ? `${disk} Its archive is read-only, and gets no second one.` : `${disk} It uploads a second one to the archive.`;
}
