/**
 * Says what a degradation can bring about, and what can bring it about, in the terms of
 * `doctor/root-causes.ts`. Each link rests on something that both sides share: a subject, a node,
 * or an edge of the call graph. Following the links leads to the deepest operation that got worse,
 * even if another node judges it.
 */
import { CONSUMER_SILENT, queueOfStep } from '../../wire/index.ts'
import type { Suspicion } from '../doctor/finding.ts'
import { affectedValues, type Degradation, type Symptom } from './degradation.ts'

export interface LinkContext {
  readonly clusterId: string
  /** The ids of the nodes on which the affected work ran, and through which it entered. */
  readonly nodes: readonly string[]
  readonly entries: readonly string[]
  readonly similarTopic: string | undefined
  /** Whether the traffic of the same subject has multiplied too. */
  readonly hasSurged: boolean
}

type State = 'failing' | 'slow' | 'larger' | 'surged' | 'stopped' | 'waiting' | 'losing' | 'loading'

const STATES: Readonly<Record<Symptom, State>> = {
  failures: 'failing',
  time: 'slow',
  own_time: 'slow',
  bytes: 'larger',
  surged: 'surged',
  stopped: 'stopped',
  wait: 'waiting',
  loads: 'loading',
  expired: 'losing',
  dropped: 'losing',
  refused: 'losing',
  abandoned: 'losing',
  no_subscriber: 'losing',
  unheard: 'losing',
}

/** Which states of a subject explain another state of the same subject, the likeliest first. */
const EXPLAINED_BY: Readonly<Record<State, readonly State[]>> = {
  failing: [],
  larger: [],
  loading: [],
  surged: ['failing'],
  slow: ['larger', 'surged', 'loading', 'failing'],
  waiting: ['slow', 'surged', 'failing', 'stopped'],
  losing: ['slow', 'surged', 'failing', 'larger'],
  stopped: ['failing', 'slow', 'losing'],
}

/** The operations that follow another one on the same subject. */
const FOLLOWING: ReadonlySet<string | undefined> = new Set(['handle', 'deliver', 'reconnect'])

export function causalLinks(
  degradation: Degradation,
  context: LinkContext,
): Pick<Suspicion, 'causes' | 'effects'> {
  // The first effect that matches decides, and a rule knows more than another symptom does.
  const links = [toRules, withinSubject, alongCalls, withinProgram, toNodes].map((of) =>
    of(degradation, context),
  )
  return {
    causes: links.flatMap(({ causes }) => causes),
    effects: links.flatMap(({ effects }) => effects),
  }
}

/** The effect by which slowness is recognised as shared with other work on the same nodes. */
export const SLOW_NODES = 'slow-nodes:'

interface Links {
  readonly causes: readonly string[]
  readonly effects: readonly string[]
}

function when(condition: boolean, ...links: string[]): string[] {
  return condition ? links : []
}

export function subjectOf({ series }: Degradation): string {
  return `${series.kind}:${series.name}`
}

function withinSubject(degradation: Degradation, { similarTopic }: LinkContext): Links {
  const { series, symptom } = degradation
  const subject = subjectOf(degradation)
  const state = STATES[symptom]
  const isFollowing = FOLLOWING.has(series.operation)
  const isTraffic = state === 'stopped' || state === 'surged'
  return {
    causes: [
      `${state}:${subject}`,
      ...when(isTraffic && !isFollowing, `supply-${state}:${subject}`),
      ...when(similarTopic !== undefined, `losing:publication:${similarTopic}`),
    ],
    effects: [
      ...when(isTraffic && isFollowing, `supply-${state}:${subject}`),
      // What is sent larger is also delivered larger.
      ...when(state === 'larger' && isFollowing, `larger:${subject}`),
      // A consumer that slows down or fails cannot stop those who send to it.
      ...EXPLAINED_BY[state]
        .filter((other) => !(isTraffic && series.operation === 'send' && other !== 'losing'))
        .map((other) => `${other}:${subject}`),
    ],
  }
}

/** Slowness and failures travel up the call graph, and changes in traffic travel down. */
function alongCalls(degradation: Degradation): Links {
  const { isNested, series, symptom } = degradation
  const subject = subjectOf(degradation)
  const state = STATES[symptom]
  // A caller waits for a message to be sent, but not for it to be handled.
  const callers = FOLLOWING.has(series.operation) ? [] : affectedValues(degradation, 'caller')
  const toCallers = (link: string): string[] => callers.map((caller) => `${link}:${caller}`)
  switch (state) {
    case 'slow':
    case 'waiting':
    case 'loading':
      return {
        causes: toCallers('nested-slow'),
        // The own time of a handler in another process is unknown.
        effects: when(symptom === 'time' && isNested !== false, `nested-slow:${subject}`),
      }
    case 'failing':
    case 'losing':
      return {
        causes: [
          ...when(
            symptom !== 'unheard' && symptom !== 'no_subscriber',
            ...toCallers('nested-failing'),
          ),
          ...when(symptom === 'abandoned', ...toCallers('nested-slow')),
        ],
        effects: [
          ...when(state === 'failing', `nested-failing:${subject}`),
          ...when(symptom === 'abandoned', `nested-slow:${subject}`),
          ...when(state === 'failing' && series.kind === 'call', `nested-slow:${subject}`),
        ],
      }
    case 'surged':
      return { causes: toCallers('nested-slow'), effects: toCallers('surged') }
    case 'stopped':
      return {
        causes: [],
        effects: ['stopped', 'failing', 'slow', 'losing'].flatMap(toCallers),
      }
    case 'larger':
      // A caller may pass a large answer on, and takes longer to receive it.
      return {
        causes: [
          ...toCallers('nested-slow'),
          ...when(series.kind === 'call', ...toCallers('nested-larger')),
        ],
        effects: [`nested-larger:${subject}`],
      }
  }
}

/**
 * A consumer that ends while it handles a message leaves that message unanswered and breaks its
 * connection. The queue's finding names the message, so it explains the program's connections.
 * Connections that keep breaking in turn explain why the work of their program has stopped.
 */
function withinProgram(degradation: Degradation): Links {
  const { error = '', series, symptom } = degradation
  const isConsumerLost = series.operation === 'handle' && error.includes(CONSUMER_SILENT)
  const programs = isConsumerLost ? affectedValues(degradation, 'program') : []
  const isUnsteady =
    series.kind === 'connection' && (symptom === 'failures' || symptom === 'surged')
  const [sole, ...others] = affectedValues(degradation, 'program')
  const hasProgramStopped = symptom === 'stopped' && sole !== undefined && others.length === 0
  return {
    causes: [
      ...programs.map((program) => `consumer-lost:${program}`),
      ...when(isUnsteady, `unsteady:${series.name}`),
    ],
    effects: [
      ...when(isUnsteady, `consumer-lost:${series.name}`),
      ...when(hasProgramStopped, `unsteady:${sole}`),
    ],
  }
}

/** Whether the finding says more than the rules about a function, which know only its node. */
function isTraced({ change, scope }: Degradation, { hasSurged }: LinkContext): boolean {
  return hasSurged || change !== undefined || (scope !== undefined && scope.label !== 'node')
}

/** Links to the rules that know a specific cause, or that report a mere consequence. */
function toRules(degradation: Degradation, context: LinkContext): Links {
  const { scope, series, symptom } = degradation
  const { kind, name, operation } = series
  const state = STATES[symptom]
  if (kind === 'call') {
    // Calls that time out only for some callers have a deadline that is too short.
    const isDeadline = symptom === 'abandoned' && scope !== undefined
    const traced = symptom === 'abandoned' ? 'slow' : state
    return {
      causes: [
        `degraded:${name}`,
        ...when(isDeadline, `deadline:${name}`),
        ...when(isTraced(degradation, context), `traced-${traced}:${name}`),
      ],
      effects: when(!isDeadline && state !== 'surged' && state !== 'larger', `calls:${name}`),
    }
  }
  if (state === 'loading') {
    const at = (fault: string): string[] => context.nodes.map((id) => `${fault}:${id}`)
    return {
      causes: at('missing'),
      effects: when(degradation.reason === 'evicted', ...at('evicting')),
    }
  }
  if (kind === 'step') {
    const isFault = state === 'slow' || state === 'failing'
    const ofQueue = `consumers:${context.clusterId}/${queueOfStep(name)}`
    return { causes: when(isFault, ofQueue), effects: when(!isFault, ofQueue) }
  }
  if (kind !== 'message') return { causes: [], effects: [] }
  const queue = `${context.clusterId}/${name}`
  const isHandlerFault = operation === 'handle' && (state === 'slow' || state === 'failing')
  const isBacklog = state === 'waiting' || state === 'stopped' || symptom === 'refused'
  return {
    causes: when(isHandlerFault || state === 'surged', `consumers:${queue}`),
    effects: [
      ...when(operation === 'handle' || isBacklog, `consumers:${queue}`),
      ...when(isBacklog, `backlog:${queue}`),
      `divided:${queue}`,
    ],
  }
}

function toNodes(degradation: Degradation, { entries, nodes }: LinkContext): Links {
  const { isNested, scope, series, symptom } = degradation
  const { kind, operation } = series
  const state = STATES[symptom]
  const involved = [...new Set([...nodes, ...entries])]
  // A fault of one node cannot explain what happens on several, unless the work needs all of them.
  const sole = [nodes, entries].flatMap((ids) => (ids.length === 1 ? ids : []))
  const at = (ids: readonly string[], ...faults: string[]): string[] =>
    faults.flatMap((fault) => ids.map((id) => `${fault}:${id}`))
  const isHarm = state !== 'surged' && state !== 'larger' && state !== 'loading'
  const usesStorage = kind === 'storage' || kind === 'message' || kind === 'lock'
  const isOwnSlowness = state === 'slow' && !isNested && operation !== 'hold'
  const isOfNodes = scope === undefined || ['node', 'release', 'version'].includes(scope.label)
  return {
    causes: when(kind === 'storage' && isHarm, ...at(nodes, 'slow-storage')),
    effects: [
      ...when(usesStorage && isHarm, ...at(involved, 'storage')),
      ...when(usesStorage && isHarm && operation !== 'handle', ...at(involved, 'slow-storage')),
      ...when(isHarm, ...at(involved, 'stalled'), ...at(sole, 'limit')),
      ...when(isHarm, ...at(state === 'stopped' ? involved : sole, 'peer')),
      ...when(state === 'losing' || state === 'stopped', ...at(sole, 'waiting')),
      ...when(isOwnSlowness && isOfNodes, SLOW_NODES + nodes.toSorted().join(' ')),
    ],
  }
}
