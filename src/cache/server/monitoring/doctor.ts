/**
 * The doctor's rules for caches. They detect a falling hit rate, entries that are evicted unread, a
 * hot key, and nodes that hold different values for the same key.
 */
import {
  doctorOf,
  type Examination,
  factsOf,
  faults,
  rule,
  subjects,
} from '../../../core/telemetry/index.ts'
import { commands } from './commands.ts'

/** A cache's counts for the last five minutes, and for the half hour before that. */
export interface CacheFacts {
  readonly hits: number
  readonly misses: number
  readonly hits_before: number
  readonly misses_before: number
  /** The number of entries evicted for lack of space, and how many of those had never been read. */
  readonly evicted: number
  readonly evicted_unread: number
  /**
   * The most frequently read key, with its share of the reads. It is absent if there were too few
   * reads.
   */
  readonly hot_key?: { readonly key: string; readonly share: number }
  /** The versions that this node holds of the most frequently read entries. */
  readonly versions: readonly HeldVersion[]
}

export interface HeldVersion {
  readonly key: string
  /** When the copy was written, in Unix seconds. */
  readonly written_at: number
  readonly writer: string
}

export interface CacheNodeFacts {
  /** Absent if the node has no cache. */
  readonly cache?: CacheFacts
}

/** Fewer reads than this in five minutes are too few to draw conclusions from. */
const READS_MIN = 1_000
/**
 * A drop in the hit rate is reported if the rate was at least `HIT_SHARE_MIN` and has fallen to at
 * most `FALLEN_TO` times its earlier value.
 */
const HIT_SHARE_MIN = 0.5
const FALLEN_TO = 0.75
const EVICTED_MIN = 1_000
const UNREAD_SHARE = 0.5
const HOT_SHARE = 0.5
/**
 * How long a change may take to reach all nodes. It normally takes seconds, or up to a minute
 * through anti-entropy.
 */
const SPREAD_SECONDS = 90

type Exam = Examination<CacheNodeFacts>
type NodeCache = CacheFacts & { readonly node: string }

const cachesIn = ({ nodes }: Exam): NodeCache[] =>
  nodes.flatMap(({ cache, node_id: node }) => (cache === undefined ? [] : [{ ...cache, node }]))

const percent = (share: number): string => `${Math.round(share * 100)} %`

function shareOf(hits: number, misses: number): number {
  return hits + misses === 0 ? 0 : hits / (hits + misses)
}

const shareNow = ({ hits, misses }: CacheFacts): number => shareOf(hits, misses)
const shareBefore = ({ hits_before, misses_before }: CacheFacts): number =>
  shareOf(hits_before, misses_before)

function hasFallen(cache: CacheFacts): boolean {
  const { hits, hits_before, misses, misses_before } = cache
  return (
    hits + misses >= READS_MIN &&
    hits_before + misses_before >= READS_MIN &&
    shareBefore(cache) >= HIT_SHARE_MIN &&
    shareNow(cache) <= shareBefore(cache) * FALLEN_TO
  )
}

/**
 * Returns whether a cache is too small. Values that are needed only once are also evicted unread,
 * but that does no harm as long as the hit rate is good.
 */
function isTooSmall(cache: CacheFacts): boolean {
  const { evicted, evicted_unread: unread } = cache
  return (
    evicted >= EVICTED_MIN && unread >= evicted * UNREAD_SHARE && shareNow(cache) < HIT_SHARE_MIN
  )
}

/**
 * Finds entries for which some nodes still hold an old copy although the newest write has had time
 * to spread.
 */
function differingIn({ nodes, trustsClock }: Exam) {
  const held = nodes.flatMap(({ cache, cluster_id: cluster, node_id: node, wall_clock: now }) =>
    trustsClock(node)
      ? (cache?.versions ?? []).map((version) => ({ ...version, node, cluster, now }))
      : [],
  )
  const entries = Map.groupBy(held, ({ cluster, key }) => JSON.stringify([cluster, key]))
  return [...entries.values()].flatMap((copies) => {
    const newest = copies.reduce((a, b) => (b.written_at > a.written_at ? b : a))
    const old = copies.filter(
      ({ now, written_at }) =>
        written_at < newest.written_at && now - newest.written_at > SPREAD_SECONDS,
    )
    const [first] = old
    return first === undefined ? [] : [{ first, newest, old }]
  })
}

const { listOf, number, optional, record, text, time } = factsOf

export const cacheDoctor = doctorOf(
  record<CacheNodeFacts>({
    cache: optional(
      record<CacheFacts>({
        hits: number,
        misses: number,
        hits_before: number,
        misses_before: number,
        evicted: number,
        evicted_unread: number,
        hot_key: optional(record<NonNullable<CacheFacts['hot_key']>>({ key: text, share: number })),
        versions: listOf(record<HeldVersion>({ key: text, written_at: time, writer: text })),
      }),
    ),
  }),
  [
    rule({
      code: 'cache_hit_rate_fell',
      find: (exam: Exam) => cachesIn(exam).filter(hasFallen),
      severity: 'warning',
      summary: (cache) =>
        `The hit ratio of the cache of ${cache.node} is ${percent(shareNow(cache))}, down from ${percent(shareBefore(cache))}.`,
      evidence: ({ hits, hits_before, misses, misses_before, node }) => [
        `${node}: ${hits} of ${hits + misses} reads found a value in the last five minutes, ${hits_before} of ${hits_before + misses_before} in the half hour before`,
      ],
      remedy:
        'Find out what changed: other keys, a shorter time to live, many entries invalidated at once, or a cache that is too small.',
      command: ({ node }) => commands.cacheStats(node),
      many: 'caches have a lower hit ratio than before',
      // Only the misses beyond the earlier share need an explanation.
      cases: (cache) => ({ count: (cache.hits + cache.misses) * shareBefore(cache) - cache.hits }),
      // The detectors' finding also names the namespace, and why its entries are missing.
      effects: ({ node }) => [faults.cacheMissing(node)],
    }),
    rule({
      code: 'cache_evicts_unread',
      find: (exam: Exam) => cachesIn(exam).filter(isTooSmall),
      severity: 'warning',
      summary: ({ node }) =>
        `The cache of ${node} is too small: most entries are evicted before they are read.`,
      evidence: (cache) => [
        `${cache.node}: ${cache.evicted_unread} of ${cache.evicted} entries that were evicted in the last five minutes had never been read; ${percent(shareNow(cache))} of the reads found a value`,
      ],
      remedy: 'Raise cache_capacity_mb, or keep only what is read again.',
      command: ({ node }) => commands.cacheStats(node),
      many: 'caches evict most entries before they are read',
      causes: ({ node }) => [faults.cacheEvicting(node)],
    }),
    rule({
      code: 'cache_hot_key',
      find: (exam: Exam) =>
        cachesIn(exam).flatMap(({ hits, hot_key: most, misses, node }) =>
          most !== undefined && most.share >= HOT_SHARE && hits + misses >= READS_MIN
            ? [{ ...most, node, reads: hits + misses }]
            : [],
        ),
      severity: 'info',
      subject: ({ key }) => key,
      summary: ({ key, node, share }) =>
        `${percent(share)} of the reads of the cache of ${node} are for one key, '${key}'.`,
      evidence: ({ node, reads }) => [`${node}: ${reads} reads in the last five minutes`],
      remedy:
        'If that is not intended, find the application that reads it in a loop. Otherwise let the application keep the value in memory for a short time.',
      command: ({ key }) => commands.explainCache(key),
    }),
    rule({
      code: 'cache_copies_differ',
      find: differingIn,
      severity: 'warning',
      node: ({ first }) => first.node,
      subject: ({ first }) => first.key,
      place: ({ first }) => first.cluster,
      summary: ({ first, newest, old }) =>
        `The cache of ${old.map(({ node }) => node).join(', ')} has an older value of '${first.key}' than that of ${newest.node}.`,
      subjects: ({ first, newest }) => [subjects.node(first.node), subjects.node(newest.node)],
      evidence: ({ newest, old }) =>
        [newest, ...old].map(
          ({ node, writer, written_at: at }) =>
            `${node}: written at ${new Date(at * 1000).toISOString()} by ${writer}`,
        ),
      remedy:
        'Nodes compare their caches every few seconds: find out why these do not reach each other.',
      command: ({ first }) => commands.explainCache(first.key),
    }),
  ],
)
