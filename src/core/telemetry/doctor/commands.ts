/**
 * The commands that findings and explanations suggest. They are defined in one place to keep them
 * consistent with the CLI.
 */

import type { ProblemWork } from '../../wire/index.ts'
import { PASSIVE_NODE_ID } from '../../wire/index.ts'
import type { WantedFunction } from '../refusals.ts'
import { isPastable, shellCommand } from './shell-command.ts'

/**
 * Builds a command that takes one name, either as its argument or as the value of its last option.
 */
const about =
  (command: string) =>
  (name: string): string =>
    shellCommand(command, name)

/** Like `about`, but adds `--url` to send the command to a specific node. */
const askedOf =
  (command: string) =>
  (name: string, nodeId: string): string =>
    shellCommand(command, name, nodeId === PASSIVE_NODE_ID ? [] : ['--url', nodeId])

export const commands = {
  workShow: ({ by, kind, name, service }: ProblemWork, { hasServices = false } = {}): string =>
    shellCommand('mpreg work show', name, [
      '--kind',
      kind,
      ...(hasServices && service ? ['--service', service] : []),
      ...(by ? ['--by', by] : []),
    ]),
  investigate: about('mpreg investigate'),
  traceCompare: (bad: string, good: string | undefined): string =>
    shellCommand('mpreg trace show', bad, good === undefined ? [] : ['--beside', good]),
  /** An uncaught exception is stored as a line of this level. */
  lastException: (node: string): string =>
    shellCommand('mpreg logs --node', node, ['--level', 'CRITICAL']),
  workList: 'mpreg work list',
  workOpen: 'mpreg work open',
  workResources: 'mpreg work resources',
  explainPeer: about('mpreg explain peer'),
  drain: about('mpreg node drain'),
  undrain: about('mpreg node undrain'),
  explainRoute: about('mpreg explain route'),
  explainTopic: about('mpreg explain topic'),
  explainDispatch: about('mpreg explain dispatch'),
  trustCluster: askedOf('mpreg client call queue_trust_cluster'),
  /**
   * @param wanted The call's requirements besides the name. Without them, the explanation may
   *   describe a different function that works.
   */
  explainFunction: (name: string, wanted?: WantedFunction): string =>
    shellCommand('mpreg explain function', name, optionsOf(wanted)),
  explainFunctionAt: askedOf('mpreg explain function'),
  queueInfo: askedOf('mpreg queue info'),
  queueMerge: askedOf('mpreg queue merge'),
  queueDiscard: askedOf('mpreg queue discard'),
  queueForce: askedOf('mpreg queue create --force'),
  queueRedrive: about('mpreg queue redrive'),
  queueDeadLetters: askedOf('mpreg queue dead-letters'),
  jobList: (queue: string, state: string): string =>
    shellCommand('mpreg job list', queue, ['--state', state]),
  eventList: (name: string): string => shellCommand('mpreg event list', name),
  jobShow: (queue: string, id: string): string =>
    shellCommand('mpreg job show', queue, id.startsWith('-') ? ['--', id] : [id]),
  jobTail: (queue: string, id: string): string =>
    shellCommand('mpreg job tail', queue, id.startsWith('-') ? ['--', id] : [id]),
  queueList: (nodeId: string): string =>
    nodeId === PASSIVE_NODE_ID
      ? 'mpreg queue list'
      : shellCommand('mpreg queue list --url', nodeId),
  describeFunction: (name: string): string =>
    shellCommand('mpreg client call rpc_describe --kwarg', `function_name=${name}`),
  clusterMap: about('mpreg discovery cluster-map --url'),
  listPeers: about('mpreg client list-peers --url'),
  /** @param url The URL of the monitoring service, or null to use the CLI's configured URL. */
  alerts: (url: string | null): string =>
    url === null ? 'mpreg monitor alerts' : shellCommand('mpreg monitor alerts --url', url),
  logLines: (url: string | null): string =>
    url === null ? 'mpreg monitor log-lines' : shellCommand('mpreg monitor log-lines --url', url),
  acknowledge: about('mpreg monitor acknowledge'),
  /** This command must be run on the node's host. */
  storageInfo: about('mpreg storage info --from'),
  /** Lists damaged data. This command must also be run on the node's host. */
  storageVerify: about('mpreg storage verify --from'),
  /** Shows the storage in the parent directory of `path`. */
  storageBeside: (path: string): string =>
    shellCommand('mpreg storage info --from', path.replace(/[\\/][^\\/]+$/, '')),
  discoveryPolicy: 'mpreg discovery policy status',
  health: 'mpreg monitor health --summary',
  linkState: 'mpreg monitor link-state',
  routeTrace: about('mpreg monitor route-trace --destination'),
  clock: 'timedatectl status',
  certificateDates: about('openssl x509 -noout -subject -dates -in'),
  /**
   * Shows the process that owns a connection. Run it on the host from which the connection
   * originates.
   */
  programAt: (port: string): string => `ss -tnp sport = :${port}`,
  /**
   * Lists the processes on a host that are connected to a port, with their unread bytes (`Recv-Q`).
   */
  programsConnectedTo: (port: string): string => `ss -tnp dport = :${port}`,
  /** Lists the largest files and directories on a disk. */
  largestOn: (disk: string): string => `${shellCommand('du -xah', disk)} | sort -h | tail`,
} as const

/**
 * Returns whether a command received from another node is safe to display: it must be an `mpreg`
 * command or one of the read-only commands above.
 */
export function isKnownCommand(command: string): boolean {
  return (
    isPastable(command) ||
    command === commands.clock ||
    /^openssl x509 -noout -subject -dates -in [\w@%+:,./-]+$/.test(command) ||
    /^ss -tnp [sd]port = :\d{1,5}$/.test(command)
  )
}

function optionsOf(wanted: WantedFunction | undefined): string[] {
  if (wanted === undefined) return []
  const { function_id, resources, target_cluster, version_constraint } = wanted
  return [
    ...resources.flatMap((resource) => ['--locs', resource]),
    ...(function_id === null ? [] : ['--function-id', function_id]),
    ...(version_constraint === null ? [] : ['--version-constraint', version_constraint]),
    ...(target_cluster === null ? [] : ['--target-cluster', target_cluster]),
  ]
}
