/**
 * The doctor's rules for storage. They report a damaged file, a node with little or no space for
 * messages, and an unreachable database.
 */
import type { FactsOf } from '../../core/telemetry/index.ts'
import {
  commands,
  doctorOf,
  type Examination,
  factsOf,
  faults,
  rule,
} from '../../core/telemetry/index.ts'
import { OWN_DATABASE, PASSIVE_NODE_ID } from '../../core/wire/index.ts'

const { flag, number, optional, record, text, time } = factsOf

/** A node's on-disk storage. */
const storageFacts = record({
  path: text,
  /** The number of bytes in use. */
  bytes: number,
  /** The most bytes that the storage can hold, taking the disk's free space into account. */
  bytes_max: number,
  /**
   * Absent if the disk cannot be measured. `kept_free_bytes` is the space that the node leaves
   * unused on the disk.
   */
  disk: optional(record({ bytes: number, free_bytes: number, kept_free_bytes: number })),
  /** True if the node found corruption while running, and otherwise absent. */
  is_damaged: optional(flag),
  /** Since when the storage has been continuously full. Absent if it is not full. */
  full_since: optional(time),
})
export type StorageFacts = FactsOf<typeof storageFacts>

const facts = record({
  /** Absent if the node stores nothing on disk. */
  storage: optional(storageFacts),
  /** Absent if the node can write to its PostgreSQL database, or does not use one. */
  database_outage: optional(
    record({
      place: text,
      error: text,
      /** Present if another application's lock is the cause. The error then names that lock. */
      lock_remedy: optional(text),
    }),
  ),
})
export type StorageNodeFacts = FactsOf<typeof facts>

const FILLING_SHARE = 0.85
const FULL_SHARE = 0.98

type NodeStorageFacts = StorageFacts & { readonly node: string }

const storagesIn = ({ nodes }: Examination<StorageNodeFacts>): NodeStorageFacts[] =>
  nodes.flatMap(({ node_id: node, storage }) =>
    storage === undefined ? [] : [{ ...storage, node }],
  )

/**
 * On a full disk, the file may still have free space inside, but it cannot grow to take anything
 * larger.
 */
function isDiskFull({ disk }: StorageFacts): boolean {
  return disk !== undefined && disk.free_bytes <= disk.kept_free_bytes
}

export function isStorageFull(storage: StorageFacts): boolean {
  return storage.bytes / storage.bytes_max >= FULL_SHARE || isDiskFull(storage)
}

const isFilling = (storage: StorageFacts): boolean =>
  storage.bytes / storage.bytes_max >= FILLING_SHARE || isDiskFull(storage)

function fullSummary({ bytes, bytes_max: max, node }: NodeStorageFacts): string {
  return bytes / max >= FULL_SHARE
    ? `The disk of node ${node} is full: its storage rejects new messages and records.`
    : `The disk of node ${node} is full: its storage cannot grow, and rejects what does not fit into the ${megabytes(max - bytes)} that are free in its file.`
}

function fullRemedy(storage: StorageFacts): string {
  const { bytes, bytes_max: max, disk, path } = storage
  if (disk !== undefined && disk.bytes <= disk.kept_free_bytes)
    return `Move ${path} to a larger disk: this one is smaller than what nodes leave free.`
  // On a full disk, the limit equals the size of the file, which does not shrink when messages are
  // consumed.
  const fileBytes = isDiskFull(storage) ? max : bytes
  if (disk !== undefined && fileBytes < (disk.bytes - disk.free_bytes) / 2)
    return `Free space on the disk of ${path}: most of it is taken by other files.`
  return bytes / max < FILLING_SHARE
    ? `Free space on the disk of ${path}, or move it to a larger one.`
    : `Start more consumers for the queues with the most messages, or free space on the disk of ${path}.`
}

export const storageDoctor = doctorOf(facts, [
  rule({
    code: 'storage_damaged',
    find: (exam: Examination<StorageNodeFacts>) =>
      storagesIn(exam).filter(({ is_damaged: isDamaged }) => isDamaged === true),
    severity: 'critical',
    subject: ({ path }) => path,
    summary: ({ node }) =>
      `The storage of node ${node} is damaged: some of its queues may deliver nothing until it is repaired.`,
    evidence: ({ node, path }) => [`${node}: a page of ${path} cannot be read`],
    remedy:
      'Restart the node. It copies what can be read into a new file, keeps the damaged one, and logs what is lost. Then check the disk.',
    command: ({ path }) => commands.storageVerify(path),
    machine: ({ node }) => node,
    nodes: ({ node }) => [node],
    causes: ({ node }) => [faults.storageFailing(node), faults.deliveriesStopped(node)],
  }),
  rule({
    code: 'storage_full',
    find: (exam: Examination<StorageNodeFacts>) =>
      storagesIn(exam)
        .filter(isFilling)
        .map((storage) => ({ ...storage, isFull: isStorageFull(storage) })),
    severity: ({ isFull }) => (isFull ? 'critical' : 'warning'),
    subject: ({ path }) => path,
    // A disk that had free space in between counts as newly full.
    since: ({ full_since: since }) => since,
    summary: (storage) =>
      storage.isFull
        ? fullSummary(storage)
        : `The disk of node ${storage.node} has room for only ${megabytes(storage.bytes_max - storage.bytes)} more. When it is full, queues reject messages.`,
    evidence: ({ bytes, bytes_max: max, disk, node, path }) => [
      `${node}: ${megabytes(bytes)} of at most ${megabytes(max)} are in use in ${path}${freeText(disk)}`,
    ],
    remedy: fullRemedy,
    command: ({ path }) => commands.storageInfo(path),
    machine: ({ node }) => node,
    nodes: ({ node }) => [node],
    // A full storage also explains the errors that producers get from the node's queues.
    causes: ({ isFull, node }) => (isFull ? [faults.storageFailing(node)] : undefined),
  }),
  rule({
    code: 'storage_unavailable',
    find: ({ nodes }: Examination<StorageNodeFacts>) =>
      nodes.flatMap(({ cluster_id: cluster, database_outage: outage, node_id: node }) =>
        outage === undefined ? [] : [{ ...outage, cluster, node }],
      ),
    severity: 'critical',
    subject: ({ place }) => place,
    summary: ({ error, lock_remedy: lock, node, place }) =>
      node === PASSIVE_NODE_ID
        ? `This command cannot read ${place}, so what it shows is out of date.`
        : `Node ${node} cannot use ${place}: ${lock === undefined ? 'its queues accept and deliver no messages' : error}.`,
    evidence: ({ error, node }) => [`${node}: ${error}`],
    remedy: ({ lock_remedy: lock = 'Check the database, and the network to it' }) =>
      `${lock}. The node recovers automatically when the database is available again.`,
    command: ({ node }) => commands.queueList(node),
    nodes: ({ node }) => [node],
    relatedWork: { kind: 'database', name: OWN_DATABASE },
    causes: ({ cluster, node }) => [
      faults.storageFailing(node),
      faults.deliveriesStopped(node),
      faults.databaseUnusable(cluster),
    ],
    effects: ({ cluster, lock_remedy: lock }) =>
      lock === undefined ? [faults.databaseRefusing(cluster)] : [],
  }),
])

function freeText(disk: StorageFacts['disk']): string {
  return disk === undefined
    ? ''
    : `; its disk has ${megabytes(disk.free_bytes)} free, and nodes leave ${megabytes(disk.kept_free_bytes)} free`
}

function megabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(1)} MB`
}
