/** Turns followed waits into the chain that operators read, with the advice for its end. */
import {
  commands,
  type OpenWait,
  oldestFirst,
  shellCommand,
} from '../../../core/telemetry/index.ts'
import { type WaitChain, type WaitLink, workflowOfQueue } from '../../../core/wire/index.ts'
import { listed, timeText } from '../detectors/amounts.ts'
import { capitalized } from '../detectors/wording.ts'
import { activitiesText, countOf } from './activity-wording.ts'
import { type FollowedWaits, isContended, type Member, medianMsOf } from './follow-waits.ts'
import type { WaitGraph } from './wait-graph.ts'

type End = FollowedWaits['end']

/**
 * Busy work is always in some wait, so an end counts as the cause only once it has lasted this
 * long. A circle never resolves by itself, but the timeouts of its members may keep it young.
 */
export const CAUSE_MS_MIN: Readonly<Record<End, number>> = {
  holder: 10_000,
  edge: 10_000,
  leak: 10_000,
  circle: 2_000,
  divided: Number.POSITIVE_INFINITY,
}

/** Begins the last sentence of a remedy, if the holders may be meant to take so long. */
export const IF_NORMAL = 'If that time is normal'

export function wordedChain({ at, isPartial }: WaitGraph, followed: FollowedWaits): WaitChain {
  const { end, stages } = followed
  const last = stages.at(-1) as readonly Member[]
  const links = stages.map((members, index): WaitLink => {
    const { predicate, who } = wordsOf(members, members === last ? end : 'edge')
    const heldBy = stages[index - 1]?.[0]?.wait?.held_by
    const isDivided = members === last && end === 'divided'
    return {
      who,
      waits_for: isDivided ? null : (members[0]?.wait?.text ?? null),
      ms: Math.round(medianMsOf(members)),
      summary: capitalized(`${heldBy ? `${heldBy} ${who}, which` : who} ${predicate}.`),
    }
  })
  const { predicate, who } = wordsOf(last, end, stages.at(-2)?.[0]?.wait?.text)
  const { activity, wait } = typicalOf(last)
  const ending = links.at(-1) as WaitLink
  // Work that waits in the same places gets the same one of them, whichever wait is the oldest.
  const [place] = last.flatMap((one) => one.wait?.place ?? []).sort()
  return {
    ...{ at, links, end, is_partial: isPartial },
    subject: wait?.name ?? (activity.name || who),
    ...(place !== undefined && { place }),
    // Two sessions of one application are different ends.
    work: activity.text ?? activity.name,
    is_cause: isCause(end, wait, ending.ms),
    is_contended: isContended(stages.slice(0, -1)),
    summary:
      links.length === 1 ? ending.summary : `This work is held up by ${who}, which ${predicate}.`,
    remedy: [remedyOf(end, last), ...otherRemedyOf(followed)].join(' '),
  }
}

function isCause(end: End, wait: OpenWait | undefined, ms: number): boolean {
  if (end !== 'edge' || wait === undefined) return ms >= CAUSE_MS_MIN[end]
  // Something holds this, but no node has said what. The cause then lies further on.
  const isCutShort = wait.on !== undefined && wait.remedy === undefined
  return wait.is_fault ?? (!isCutShort && ms >= CAUSE_MS_MIN.edge)
}

/**
 * @param held What the stage before waits for, if the sentence does not follow that stage's own.
 */
function wordsOf(
  members: readonly Member[],
  end: End,
  held?: string,
): { who: string; predicate: string } {
  const activities = [...new Set(members.map(({ activity }) => activity))]
  const { activity, wait } = members[0] as Member
  const [has, it] = countOf(activities) === 1 ? ['has', 'it'] : ['have', 'they']
  // Only the oldest member of a stored group has been read.
  const isSample = activity.reason !== undefined && (activity.count ?? 1) > 1
  const time = `${isSample ? 'up to ' : ''}${timeText(medianMsOf(members))}`
  const predicates: Record<End, string> = {
    edge: `${has} waited ${time} for ${wait?.text}`,
    circle: `${has} waited ${time} for ${wait?.text} too, so the waits form a circle`,
    leak: `${has} ended, but ${has} not released what ${it} took ${time} ago${held === undefined ? '' : `: ${held}`}`,
    holder: activity.state
      ? `${has} been ${activity.state} for ${time}`
      : `${has} been running for ${time}, and ${has} no wait that is measured`,
    divided: `${has} different waits`,
  }
  return { who: activitiesText(activities), predicate: predicates[end] }
}

/** Returns the oldest member with the most frequent name. */
function typicalOf(members: readonly Member[]): Member {
  const byName = [...Map.groupBy(members, ({ activity }) => activity.name).values()]
  const [most = []] = byName.sort((a, b) => b.length - a.length)
  return most.toSorted(oldestFirst)[0] as Member
}

function remedyOf(end: End, members: readonly Member[]): string {
  const { activity, wait } = typicalOf(members)
  const nodes = listed([...new Set(members.map((one) => one.activity.node))].sort())
  const code = activity.name === '' ? 'that code' : `'${activity.name}'`
  const workflow = activity.job && workflowOfQueue(activity.job.queue)
  const cancel =
    workflow && shellCommand(shellCommand('mpreg workflow cancel', workflow), `${activity.job?.id}`)
  switch (end) {
    case 'leak':
      return `Make ${code} release it on every path, for example in a finally block. Unless it is still at work in the background, only a restart of ${nodes} frees what it holds now.`
    case 'circle':
      return `Change ${code} so that it does not wait for ${wait?.text} while it holds what the others need.`
    case 'holder':
      return activity.remedy ?? `Find what ${code} awaits in its own code, and give that a timeout.`
    case 'edge':
      if (wait?.remedy !== undefined) return wait.remedy
      return cancel && wait?.is_fault !== false
        ? `Give run ${activity.job?.id} what it waits for, or end it with ${cancel}. A timeoutMs would limit such waits.`
        : `Check whether the wait for ${wait?.text} is meant to take so long.`
    case 'divided':
      return `Run ${commands.workOpen} to see what each of them waits for.`
  }
}

/** A look cannot tell whether the application's own work is meant to take this long. */
function otherRemedyOf({ end, stages }: FollowedWaits): string[] {
  const isOwnWork = stages.at(-1)?.[0]?.activity.remedy === undefined
  if (!isOwnWork || (end !== 'holder' && end !== 'edge')) return []
  const other = stages
    .slice(0, -1)
    .flatMap(([first]) => first?.wait?.if_normal ?? [])
    .at(-1)
  return other === undefined ? [] : [`${IF_NORMAL}, ${other}.`]
}
