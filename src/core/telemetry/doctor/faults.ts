/**
 * The faults through which findings are linked to their causes. One finding lists a fault in
 * `causes`, and another lists the same fault in `effects`. To see both ends of a link, find the
 * references to its constructor in {@link faults}.
 */
import { type CallingWork, callerLabel, callingWork, hash64 } from '../../base/index.ts'
import type { WaitChain, WorkSubject } from '../../wire/index.ts'
import { errorFingerprint } from '../work/names.ts'
import { pair } from './pair.ts'

/** A subject of the table of measurements, or the value of a row's label `caller`. */
type MeasuredWork =
  (WorkSubject & { readonly operation?: string | undefined }) | { readonly caller: string }

function labelOf(work: MeasuredWork): string {
  return 'caller' in work ? work.caller : callerLabel(work)
}

/** A caller waits for a message to be sent, but not for it to be handled, so operations differ. */
function ofWork<const Name extends string>(fault: Name) {
  return (work: MeasuredWork) => {
    const operation = 'caller' in work ? undefined : work.operation
    return { fault, subject: `${operation ?? ''} ${labelOf(work)}` }
  }
}

function about<const Name extends string>(fault: Name) {
  return (subject: string) => ({ fault, subject })
}

function ofQueue<const Name extends string>(fault: Name) {
  return (clusterId: string, queue: string) => ({ fault, subject: `${clusterId}/${queue}` })
}

function between<const Name extends string>(fault: Name) {
  return (one: string, other: string) => ({ fault, subject: pair(one, other) })
}

/** The values of `fault` are sent to other nodes, so they must not change. */
export const faults = {
  // The subject of these faults is the id of a node.
  /** Anything that needs the node fails, so its cases are all the work that the node had. */
  nodeUnavailable: about('peer'),
  /** A cut lasts, so its cases are the operations of the node that have needed another one. */
  nodeCutOff: about('cut'),
  /** The node seems to be gone, because its links are refused. */
  nodeKeptOut: about('kept-out'),
  /** The node has no link at all, so it knows only its own functions and queues. */
  nodeAlone: about('alone'),
  /** The node has links, but a setting keeps announcements from crossing them. */
  catalogIncomplete: about('catalog'),
  /** The node has no room for another connection, and so for no new link. */
  linksRefused: about('full'),
  /** One setting or action of the node refuses work, which may be of several kinds. */
  refusedBy: (nodeId: string, setting: string) => about('refused-by')(`${nodeId} ${setting}`),
  /** The node accepts connections, but does not answer. */
  nodeFrozen: about('frozen'),
  nodeRestarting: about('restarting'),
  /** The id is an old address of a node that keeps crashing. A new node cannot tell that. */
  nodeReplaced: about('replaced'),
  /** One of the processes of a host crashes or is stuck. */
  processFailing: about('process'),
  loopStalled: about('stalled'),
  linksBreaking: about('links'),
  /** The node's own functions wait for other nodes in vain. */
  waitingForPeers: about('waiting'),
  /** The node no longer takes part in its coordination group. */
  memberStopped: about('member'),
  clockWrong: about('clock'),
  certificateInvalid: about('certificate'),
  memoryShort: about('memory'),
  memoryLeaking: about('leak'),
  resourceShort: (nodeId: string, resource: string) => about('short')(`${nodeId} ${resource}`),
  /** Its cases have needed the resource at that node while none was left, and were not served. */
  limitReached: about('limit'),
  /** The limit that it has reached makes work wait, instead of refusing it. It is only a lead. */
  limitDelaying: about('delaying-limit'),
  /** A connection of the node does not read what is sent to it. */
  readerSlow: about('reader'),
  storageFailing: about('storage'),
  storageSlow: about('slow-storage'),
  /** The node cannot read or store messages, and so delivers none. */
  deliveriesStopped: about('deliveries'),
  cacheMissing: about('missing'),
  cacheEvicting: about('evicting'),
  linkBroken: between('link'),
  /** Routes to other clusters end at this node, or because of this setting. */
  hopBroken: (place: string, reason: string) => about('hop')(`${place} ${reason}`),
  /** Unrelated work has become slower on exactly these nodes. */
  nodesSlow: (nodeIds: readonly string[]) => about('slow-nodes')(nodeIds.toSorted().join(' ')),

  // The subject of these faults is the id of a cluster.
  /** All nodes of the cluster are lost. */
  clusterLost: about('lost'),
  /** One node of the cluster is lost, which may have been its bridge to others. */
  nodeLostIn: about('loss'),
  /** Nothing gets into or through the cluster. */
  clusterImpassable: about('reachability'),
  /** Its coordination group has no leader, so no lock can be acquired. */
  leaderless: about('leaderless'),
  routeMissing: about('route'),
  signatureInvalid: about('signature'),
  pathBroken: between('way'),
  /** An old transaction keeps vacuum from removing every row that has died since it began. */
  vacuumHeld: about('vacuum'),
  /** The database is in a state that can make statements slow or fail. */
  databaseStrained: about('strained'),
  databaseSlow: about('slow-database'),
  /** The database has no connections left. */
  databaseRefusing: about('refusing'),
  databaseUnusable: about('unusable'),
  /** The application's own statements in that database have got worse. This only admits leads. */
  statementsDegraded: about('statements'),
  /** A service answers the application with the status 401. This only admits leads. */
  tokenRefused: about('token-refused'),

  // The subject of these faults is the name of a function.
  /** A rule knows why calls of the function fail. */
  callsFailing: about('calls'),
  /** A detector has found the caller, release or change behind its worse calls. */
  callsTraced: (state: 'failing' | 'slow', name: string) => about(`traced-${state}`)(name),
  /**
   * A function throws this error. Its callers pass it on behind prefixes of their own. The subject
   * is a digest, so an erasure need not find it.
   */
  thrown: (error: string) =>
    about('thrown')(hash64(errorFingerprint(error.split(': ').at(-1) ?? '')).join()),
  deadlineTooShort: about('deadline'),
  /** The nodes that offer the function are behind a broken route. */
  callsUnrouted: about('unrouted'),

  /**
   * A rule knows what is wrong with the consumers. If they are missing, hang, fail every message or
   * fall behind, that hits every message of the queue, so these rules need no amount.
   */
  consumersFailing: ofQueue('consumers'),
  /** The worker without a node that serves the queue is not called, or is killed. */
  workerFailing: ofQueue('worker'),
  /** A detector has found the child, release or change behind its worse consumers. */
  handlerTraced: (state: 'failing' | 'slow', clusterId: string, queue: string) =>
    ofQueue(`handler-${state}`)(clusterId, queue),
  /** At least half of the deliveries fail, so that retries are most of the consumers' load. */
  mostlyRetrying: ofQueue('retrying'),
  deadLettersIn: ofQueue('dead-letters'),
  /** Every message waits in this line, or is refused because of its length. */
  backlog: ofQueue('backlog'),
  queueDivided: ofQueue('divided'),

  /** The subject is the name of a queue, to which a setting lets no message through. */
  sendsRefused: about('sends-refused'),
  /** The subject is a topic, and a rule knows why its publications do not arrive. */
  undelivered: about('undelivered'),

  // The subject of these faults is the name of a program.
  consumerLost: about('consumer-lost'),
  /** It no longer asks for several kinds of work. */
  quiet: about('quiet'),
  connectionsUnsteady: about('unsteady'),
  /** Its logins, connections or requests are refused before any work begins. */
  turnedAway: about('turned-away'),
  /** Its requests to one function, queue or topic are refused. */
  workRefused: about('work-refused'),
  /** One of its connections has reached a limit. */
  limitOfProgram: about('program-limit'),

  /** The subject is a release of the application, whose code blocks the event loop. */
  releaseBlocking: about('blocking'),
  /** The subject is the label `reason` of open runs, and what they wait for is in trouble. */
  awaited: about('awaited'),

  /** Stuck work reaches this end of a chain of waits in this many links. */
  heldUp: ({ subject, work }: Pick<WaitChain, 'subject' | 'work'>, links: number) =>
    about('held-up')(JSON.stringify([work, subject, links])),

  /**
   * The subject is the name of a lock, which its holder does not release. Every request waits for
   * that holder, unless the name has ids and so stands for many locks.
   */
  lockKept: about('lock-kept'),

  // The subject of these faults is measured work.
  /** It takes longer, waits longer or does not end. */
  delayed: ofWork('delayed'),
  /** Most of its added time is in one child, which is no wait for a pool or a lock. */
  delayedByChild: ofWork('delayed-by-child'),
  /** It takes longer outside its children, beside a delay in them. */
  delayedByItself: ofWork('delayed-by-itself'),
  failing: ofWork('failed'),
  /**
   * The route answers with statuses from 400 to 499, of which its callers take some for failures.
   */
  refusing: ofWork('refusing'),
  /** The harm arises between the work and its caller, so no finding is about this fault. */
  onEdge: ofWork('on-edge'),
  /** It fails by running out of time, so its failed operations are also slow ones. */
  timingOut: ofWork('timed-out'),
  larger: ofWork('grown'),
  /** It starts more children than it used to. A run shares that with its deliveries. */
  repeated: ofWork('repeated'),
  /** On this node, more and more requests go on to use this work after their clients have left. */
  orphansAt: (nodeId: string, work: MeasuredWork) => about('orphans')(`${nodeId} ${labelOf(work)}`),
  /** Something that the work calls fails. Failures without this fault are in the background. */
  childFailing: (work: MeasuredWork) => about('nested-failing')(labelOf(work)),
  /** Something that the work calls takes longer, waits longer or does not end. */
  childDelayed: (work: MeasuredWork) => about('nested-delayed')(labelOf(work)),
  /** It is the first member of a circle of work. */
  feedsItself: ofWork('feeds-itself'),
  missed: ofWork('missed'),
  unheard: ofWork('unheard'),
  traffic: (change: string, work: MeasuredWork) => ofWork(`traffic-${change}`)(work),
  /** It starts much less or much more other work than it used to. */
  output: (change: string, work: MeasuredWork) => about(`output-${change}`)(labelOf(work)),
} as const

export type Fault =
  | Readonly<ReturnType<(typeof faults)[keyof typeof faults]>>
  /** A fault that only a later release or a system of the application knows. */
  | { readonly fault: string & { readonly isForeign: true }; readonly subject: string | undefined }

/** No finding causes the result, so in `effects` it admits a cause of `fault` only as a lead. */
export function suspected(fault: Fault): Fault {
  return readFault(`suspected:${faultText(fault)}`)
}

/**
 * Returns the work of a fault that is about measured work. For others, the result is meaningless.
 */
export function workAt({
  subject = '',
}: Fault): (CallingWork & { readonly operation?: string | undefined }) | undefined {
  const [, operation, label] = /^(?:(\w*) )?(\S+?:.*)$/s.exec(subject) ?? []
  return label === undefined
    ? undefined
    : { ...callingWork(label), operation: operation || undefined }
}

/** Reverses `faults.nodesSlow`. */
export function slowNodesIn(parts: readonly { readonly effect: Fault }[] = []): string[] {
  const { subject } = parts.find(({ effect }) => effect.fault === 'slow-nodes')?.effect ?? {}
  return subject ? subject.split(' ') : []
}

/** Returns the form in which a fault is sent to other nodes. Equal faults have equal texts. */
export function faultText({ fault, subject }: Fault): string {
  return subject === undefined ? fault : `${fault}:${subject}`
}

/** Reverses {@link faultText}, for any text. */
export function readFault(text: string): Fault {
  const colon = text.indexOf(':')
  const [fault, subject] = colon < 0 ? [text] : [text.slice(0, colon), text.slice(colon + 1)]
  return { fault, subject } as Fault
}
