/**
 * The doctor's rules for machines. They report a process that keeps failing or is stuck, and a
 * reload that was aborted.
 */
import {
  doctorOf,
  type Examination,
  type FactsOf,
  type Fault,
  factsOf,
  faults,
  rule,
  subjects,
} from '../../../core/telemetry/index.ts'
import type { MachineView } from './machine-view.ts'
import type { ProcessReport } from './messages.ts'

const { listOf, number, optional, orNull, record, text, time } = factsOf

const facts = record({
  /** The machine's state, as the supervisor reports it to each of its processes. */
  machine: optional(
    record({
      url: text,
      failing: listOf(record({ number, node: text, failures: number, reason: text, at: time })),
      stuck: listOf(record({ number, node: text, pid: number })),
      reload_failure: orNull(record({ reason: text, at: time })),
    }),
  ),
})
type MachineFacts = FactsOf<typeof facts>

/**
 * A process counts as failing after this many consecutive failures, each soon after its start. One
 * or two may just mean that it was killed.
 */
const FAILURES = 3
const COMMAND = 'mpreg node processes'

export function isFailing({ failuresInRow }: ProcessReport): boolean {
  return failuresInRow >= FAILURES
}

export function machineFacts({ report, sharedUrl }: MachineView): MachineFacts {
  const failing = report.processes
    .filter(isFailing)
    .flatMap(({ failuresInRow: failures, lastFailure, number, url }) =>
      lastFailure === null ? [] : { number, node: url ?? sharedUrl, failures, ...lastFailure },
    )
  const stuck = report.processes.flatMap(({ isStuck, number, pid, url }) =>
    isStuck && pid !== null ? { number, node: url ?? sharedUrl, pid } : [],
  )
  return { machine: { url: sharedUrl, failing, stuck, reload_failure: report.reloadFailure } }
}

/** Returns each machine once, together with a node that reports it. */
function machinesIn({ nodes }: Examination<MachineFacts>) {
  const all = nodes.flatMap(({ machine, node_id: by }) => (machine ? { ...machine, by } : []))
  return [...new Map(all.map((machine) => [machine.url, machine])).values()]
}

/** Returns the symptoms that other rules find on the node of a process that is not serving. */
function troublesOf(node: string): Fault[] {
  return [
    faults.processFailing(node),
    faults.nodeRestarting(node),
    faults.nodeUnavailable(node),
    faults.linksBreaking(node),
  ]
}

const processFailing = rule({
  code: 'process_failing',
  find: (exam: Examination<MachineFacts>) =>
    machinesIn(exam).flatMap(({ by, failing, url }) => failing.map((one) => ({ ...one, by, url }))),
  severity: 'warning',
  summary: ({ number, reason, url }) =>
    `Process ${number} of the machine ${url} keeps failing. It last ended with ${reason}.`,
  evidence: ({ by, failures }) => [`${by}: its supervisor counts ${failures} failures in a row`],
  remedy:
    'Read the output of the supervisor, which includes the output of the process. The supervisor tries again within 30 s, and at once on SIGHUP.',
  command: COMMAND,
  many: 'processes keep failing',
  causes: ({ node }) => troublesOf(node),
})

const processStuck = rule({
  code: 'process_stuck',
  find: (exam: Examination<MachineFacts>) =>
    machinesIn(exam).flatMap(({ by, stuck, url }) => stuck.map((one) => ({ ...one, by, url }))),
  severity: 'warning',
  summary: ({ number, url }) =>
    `Process ${number} of the machine ${url} does not respond. Its clients and its queues wait.`,
  evidence: ({ by, pid }) => [`${by}: its supervisor gets no heartbeat from pid ${pid}`],
  remedy:
    'It is suspended, has a blocked event loop, or hangs during its start. If it does not recover, end that pid with kill -9, and the supervisor will start another.',
  command: COMMAND,
  many: 'processes do not respond',
  causes: ({ node }) => troublesOf(node),
  effects: ({ node }) => [faults.nodeFrozen(node)],
})

const reloadFailed = rule({
  code: 'reload_failed',
  find: (exam: Examination<MachineFacts>) =>
    machinesIn(exam).flatMap(({ by, reload_failure: failure, url }) =>
      failure === null ? [] : { ...failure, node: by, url },
    ),
  severity: 'warning',
  subject: ({ url }) => url,
  subjects: ({ node }) => [subjects.node(node)],
  summary: ({ reason, url }) =>
    `The last reload of the machine ${url} stopped before it had replaced all processes: ${reason}.`,
  evidence: ({ node, reason }) => [`${node}: its supervisor reports that ${reason}`],
  remedy:
    'The output of the supervisor has the error. Correct the program or its settings, and send SIGHUP again. Until then, a process that fails cannot start again.',
  command: COMMAND,
  since: ({ at }) => at,
  many: 'reloads have stopped',
})

export const machineDoctor = doctorOf<MachineFacts>(facts, [
  processFailing,
  processStuck,
  reloadFailed,
])
