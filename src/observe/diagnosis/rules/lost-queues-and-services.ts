/**
 * Rules for what becomes unavailable with a lost node: the functions, queues and services that no
 * other node has.
 */

import { memberAt } from '../../../core/base/index.ts'
import type { Examination } from '../../../core/telemetry/index.ts'
import {
  commands,
  faults,
  rule,
  shellCommand,
  subjects,
  UNSERVED_CASES,
} from '../../../core/telemetry/index.ts'
import { type Loss, lossesIn, type Taken } from './lost-nodes.ts'

/**
 * Maximum number of findings of each kind. A cluster that is cut off may have had hundreds, which
 * must not hide other problems.
 */
const REPORTED_MAX = 25

interface Missing<Thing> {
  readonly thing: Thing
  /** The lost nodes that had the resource. */
  readonly losses: readonly [Loss, ...Loss[]]
}

function missingIn<Thing>(
  exam: Examination,
  of: (taken: Taken) => readonly Thing[],
  nameOf: (thing: Thing) => string,
): Missing<Thing>[] {
  const missing = new Map<string, Missing<Thing>>()
  for (const loss of lossesIn(exam)) {
    for (const thing of loss.taken === undefined ? [] : of(loss.taken)) {
      const known = missing.get(nameOf(thing))
      missing.set(nameOf(thing), { thing, losses: [...(known?.losses ?? []), loss] as never })
    }
  }
  return [...missing.values()]
}

const common = {
  node: ({ losses: [{ node }] }: Missing<unknown>) => node,
  since: ({ losses }: Missing<unknown>) => Math.max(...losses.map(({ since }) => since)),
  effects: ({ losses }: Missing<unknown>) => losses.map(({ node }) => faults.nodeUnavailable(node)),
  refutedBy: ({ losses }: Missing<unknown>) => losses.map(({ node }) => node),
} as const

function namesOf({ losses }: Missing<unknown>): string {
  return losses.map(({ node }) => node).join(' and ')
}

function witnesses({ losses }: Missing<unknown>): string[] {
  return losses[0].sightings.map(({ by }) => by.node_id)
}

export const functionTaken = rule({
  code: 'function_gone',
  find: (exam: Examination) =>
    missingIn(
      exam,
      ({ functions }) => functions,
      ({ name }) => name,
    )
      .sort((a, b) => b.thing.refused - a.thing.refused)
      .slice(0, REPORTED_MAX),
  severity: ({ thing: { refused } }) => (refused > 0 ? 'critical' : 'warning'),
  ...common,
  subject: ({ thing: { name } }) => name,
  summary: ({ thing: { name, refused } }) =>
    `No node is left with '${name}'${refused === 0 ? '' : `: ${refused === 1 ? '1 call was' : `${refused} calls were`} refused`}.`,
  subjects: ({ thing: { name } }) => [subjects.function(name)],
  evidence: (missing) =>
    witnesses(missing).map((by) => `${by}: last offered by ${namesOf(missing)}, which is down`),
  remedy: (missing) =>
    `Start ${namesOf(missing)} again, or register '${missing.thing.name}' on another node.`,
  command: ({ thing: { name } }) => commands.explainFunction(name),
  causes: ({ thing: { name } }) => [
    faults.callsFailing(name),
    faults.failing({ kind: 'call', name }),
  ],
  explainsCases: UNSERVED_CASES,
})

/**
 * Returns whether the queue system already reports this queue. Its own rule for stored queues also
 * says what they held.
 */
function isDescribed({ nodes }: Examination, cluster: string, name: string): boolean {
  return nodes.some((node) => {
    const absent = memberAt(node, 'absent_queues')
    const isIt = (one: unknown) =>
      memberAt(one, 'name') === name && memberAt(one, 'state') === 'unreachable'
    return node.cluster_id === cluster && Array.isArray(absent) && absent.some(isIt)
  })
}

export const queueAway = rule({
  code: 'queue_away',
  find: (exam: Examination) =>
    missingIn(
      exam,
      ({ queues }) => queues.filter(({ cluster_id, name }) => !isDescribed(exam, cluster_id, name)),
      ({ cluster_id, name }) => `${cluster_id}/${name}`,
    ).slice(0, REPORTED_MAX),
  severity: 'critical',
  ...common,
  subject: ({ thing: { name } }) => name,
  place: ({ thing: { cluster_id } }) => cluster_id,
  summary: ({ thing: { name } }) => `Queue '${name}' cannot be reached: no other node has it.`,
  subjects: ({ thing: { cluster_id, name } }) => [subjects.queue(cluster_id, name)],
  evidence: (missing) =>
    witnesses(missing).map((by) => `${by}: last announced by ${namesOf(missing)}, which is down`),
  remedy: (missing) =>
    `Start ${namesOf(missing)} again: if it has storage, the messages are there. To continue without them, run ${shellCommand('mpreg queue create --force', missing.thing.name)} instead.`,
  command: ({ losses: [{ node }] }) => commands.explainPeer(node),
})

export const serviceAway = rule({
  code: 'service_away',
  find: (exam: Examination) =>
    missingIn(
      exam,
      ({ services }) => services,
      (name) => name,
    ).slice(0, REPORTED_MAX),
  severity: 'warning',
  ...common,
  subject: ({ thing }) => thing,
  summary: ({ thing }) => `Service ${thing} is no longer found: no other node announces it.`,
  subjects: [],
  evidence: (missing) =>
    witnesses(missing).map((by) => `${by}: last announced by ${namesOf(missing)}, which is down`),
  remedy: (missing) => `Start ${namesOf(missing)} again, or register the service at another node.`,
  command: ({ losses: [{ node }] }) => commands.explainPeer(node),
})
