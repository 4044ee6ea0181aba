/**
 * The changes in the fabric during the last 24 hours. Changes of one kind within a minute are
 * merged into one line with a count, such as `30 nodes were restarted`.
 */
import type { Env } from '../../../core/base/index.ts'
import type { Change, Problem, Subject } from '../../../core/wire/index.ts'

/** Something that happened to one node, or to one pair of clusters. */
export interface FabricChange {
  readonly type: string
  /** When the change happened, in Unix seconds. */
  readonly at: number
  /** A one-sentence description. */
  readonly text: string
  readonly subjects: readonly Subject[]
  /**
   * The phrase that follows the count in a merged line, such as `nodes were restarted`. If it is
   * absent, the change is never merged.
   */
  readonly many?: string
  readonly clusterId: string | null
  /** Who made the change. Absent if the fabric made it by itself. */
  readonly actor?: string
}

interface Joinable {
  readonly many: string
  /** The subjects already counted in this line, so that one node is not counted twice. */
  readonly about: ReadonlySet<string>
}

export const CHANGES_KEPT_SECONDS = 86_400
const CHANGES_MAX = 2_000
const TOGETHER_SECONDS = 60
const SUBJECTS_MAX = 3
/** A problem that began within this time after a change may have been caused by it. */
const CONSEQUENCE_SECONDS = 300
/**
 * How much earlier than a change its problem may be dated. Problems are dated from their cause, but
 * changes from when they were noticed.
 */
const NOTICED_SECONDS = 15

export function createChangeList({ clock, random }: Pick<Env, 'clock' | 'random'>) {
  /** The changes in the order in which they were recorded. */
  let kept: Change[] = []
  /** The lines into which further changes may still be merged, by id. */
  const joinable = new Map<string, Joinable>()
  let knownSince = clock.wall()

  const closeOldLines = (at: number): void => {
    for (const id of joinable.keys())
      if (!kept.some((one) => one.event_id === id && at - one.at <= TOGETHER_SECONDS))
        joinable.delete(id)
  }

  return {
    /** Records a change and returns the line that shows it. */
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
    /**
     * Returns the changes in a time range, newest first, each with the problem that it may have
     * caused.
     */
    between: (since: number, until: number, problems: readonly Problem[]): readonly Change[] =>
      kept
        .filter(({ at }) => at >= since && at <= until)
        .sort((a, b) => b.at - a.at || (a.event_id < b.event_id ? -1 : 1))
        .map((change) => ({ ...change, problem_id: problemAfter(change, problems)?.id ?? null })),
    /** Restores the changes recorded before the node restarted. */
    restore(changes: readonly Change[]) {
      kept = [...changes, ...kept].slice(-CHANGES_MAX)
      knownSince = Math.min(knownSince, ...changes.map(({ at }) => at))
    },
    /** The start of the known history, in Unix seconds. */
    get knownSince(): number {
      return knownSince
    },
  }
}

function canJoin(line: Joinable | undefined, many: string | undefined, about: string): boolean {
  return line !== undefined && line.many === many && !line.about.has(about)
}

/**
 * Returns a problem that began soon after a change and concerns the same node or cluster. Timing
 * alone is not enough. Acknowledging a problem never causes one.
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
