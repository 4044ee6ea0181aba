/**
 * What the fabric did in the last 24 hours. Many changes of one kind within a minute are one line
 * with a count: `30 nodes were restarted`.
 */
import type { Env } from '../../base/index.ts'
import type { Change, Problem, Subject } from '../../wire/index.ts'

/** Something that happened to one node, or to one pair of clusters. */
export interface FabricChange {
  readonly type: string
  /** Unix seconds. */
  readonly at: number
  /** One sentence. */
  readonly text: string
  readonly subjects: readonly Subject[]
  /** After the number, where there are several: `nodes were restarted`. Absent: it stands alone. */
  readonly many?: string
  readonly clusterId: string | null
  /** Default: the fabric itself. */
  readonly actor?: string
}

interface Joinable {
  readonly many: string
  /** What has changed already: the same node twice is not two nodes. */
  readonly about: ReadonlySet<string>
}

export const CHANGES_KEPT_SECONDS = 86_400
const CHANGES_MAX = 2_000
const TOGETHER_SECONDS = 60
const SUBJECTS_MAX = 3
/** A problem that began so long after a change, s, may have come of it. */
const CONSEQUENCE_SECONDS = 300
/** Problems begin when their cause did, changes when they were noticed, s. */
const NOTICED_SECONDS = 15

export function createChangeList({ clock, random }: Pick<Env, 'clock' | 'random'>) {
  /** Those noted last are the last. */
  let kept: Change[] = []
  /** By the ids of lines that others may join. */
  const joinable = new Map<string, Joinable>()
  let knownSince = clock.wall()

  const closeOldLines = (at: number): void => {
    for (const id of joinable.keys())
      if (!kept.some((one) => one.event_id === id && at - one.at <= TOGETHER_SECONDS))
        joinable.delete(id)
  }

  return {
    /** Returns the line that shows it. */
    note({ actor, at, clusterId, many, subjects, text, type }: FabricChange): Change {
      closeOldLines(at)
      const about = subjects.map(({ id }) => id).join('\n')
      const alike = kept.findLast(
        (one) => one.type === type && canJoin(joinable.get(one.event_id), many, about),
      )
      const count = (alike?.count ?? 0) + 1
      const all = [...(alike?.subjects ?? []), ...subjects].slice(0, SUBJECTS_MAX)
      const change: Change = {
        event_id: alike?.event_id ?? random.ulid(),
        type,
        at: alike?.at ?? at,
        text: count === 1 ? text : `${count} ${many}.`,
        subjects: all,
        cluster_id: alike === undefined || alike.cluster_id === clusterId ? clusterId : null,
        node_id: count === 1 && subjects[0]?.kind === 'node' ? subjects[0].id : null,
        count,
        actor: actor ?? null,
        undo: null,
        problem_id: null,
      }
      if (many !== undefined) {
        const others = joinable.get(change.event_id)?.about ?? []
        joinable.set(change.event_id, { many, about: new Set([...others, about]) })
      }
      const now = clock.wall()
      kept = [
        ...kept.filter((one) => one !== alike && now - one.at <= CHANGES_KEPT_SECONDS),
        change,
      ].slice(-CHANGES_MAX)
      return change
    },
    /** The latest first, each with the problem that may have come of it. */
    between: (since: number, until: number, problems: readonly Problem[]): readonly Change[] =>
      kept
        .filter(({ at }) => at >= since && at <= until)
        .sort((a, b) => b.at - a.at || (a.event_id < b.event_id ? -1 : 1))
        .map((change) => ({ ...change, problem_id: problemAfter(change, problems)?.id ?? null })),
    /** Takes up what an earlier run of the node noted. */
    restore(changes: readonly Change[]) {
      kept = [...changes, ...kept].slice(-CHANGES_MAX)
      knownSince = Math.min(knownSince, ...changes.map(({ at }) => at))
    },
    /** Unix seconds: nothing is known before. */
    get knownSince(): number {
      return knownSince
    },
  }
}

function canJoin(line: Joinable | undefined, many: string | undefined, about: string): boolean {
  return line !== undefined && line.many === many && !line.about.has(about)
}

/**
 * One that is about the same node or cluster: what merely came next has nothing to do with it. To
 * take notice of a problem changes nothing.
 */
function problemAfter(
  { at, subjects, type }: Pick<Change, 'at' | 'subjects' | 'type'>,
  problems: readonly Problem[],
): Problem | undefined {
  if (type === 'problem_acknowledged') return undefined
  const soon = problems.filter(
    ({ severity, since }) =>
      severity !== 'info' && since >= at - NOTICED_SECONDS && since <= at + CONSEQUENCE_SECONDS,
  )
  const ids = new Set(subjects.map(({ id }) => id))
  const isAbout = (problem: Problem): boolean =>
    problem.nodes.some((id) => ids.has(id)) || problem.subjects.some(({ id }) => ids.has(id))
  return soon.find(isAbout)
}
