/**
 * The commands findings and explanations point to, in one place, so that they are those the command
 * line has.
 */

import type { WantedFunction } from '../refusals.ts'
import { isPastable, shellCommand } from './shell-command.ts'

/**
 * A command about one thing: its argument, or the value of the option that the command ends with.
 */
const about =
  (command: string) =>
  (name: string): string =>
    shellCommand(command, name)

/** The same, given to one node. */
const askedOf =
  (command: string) =>
  (name: string, nodeId: string): string =>
    shellCommand(command, name, ['--url', nodeId])

export const commands = {
  explainPeer: about('mpreg explain peer'),
  drain: about('mpreg node drain'),
  undrain: about('mpreg node undrain'),
  explainRoute: about('mpreg explain route'),
  explainTopic: about('mpreg explain topic'),
  explainDispatch: about('mpreg explain dispatch'),
  trustCluster: askedOf('mpreg client call queue_trust_cluster'),
  /**
   * @param wanted what the call asked for besides the name: without it the answer may be about a
   *   function that runs
   */
  explainFunction: (name: string, wanted?: WantedFunction): string =>
    shellCommand('mpreg explain function', name, optionsOf(wanted)),
  explainFunctionAt: askedOf('mpreg explain function'),
  queueInfo: askedOf('mpreg queue info'),
  queueMerge: askedOf('mpreg queue merge'),
  queueForce: askedOf('mpreg queue create --force'),
  queueRedrive: about('mpreg queue redrive'),
  queueDeadLetters: askedOf('mpreg queue dead-letters'),
  jobList: (queue: string, state: string): string =>
    shellCommand('mpreg job list', queue, ['--state', state]),
  jobShow: (queue: string, id: string): string =>
    shellCommand('mpreg job show', queue, id.startsWith('-') ? ['--', id] : [id]),
  queueList: about('mpreg queue list --url'),
  describeFunction: (name: string): string =>
    shellCommand('mpreg client call rpc_describe --kwarg', `function_name=${name}`),
  clusterMap: about('mpreg discovery cluster-map --url'),
  listPeers: about('mpreg client list-peers --url'),
  /** @param url of the monitoring service; null: the one the command line is set to */
  alerts: (url: string | null): string =>
    url === null ? 'mpreg monitor alerts' : shellCommand('mpreg monitor alerts --url', url),
  logLines: (url: string | null): string =>
    url === null ? 'mpreg monitor log-lines' : shellCommand('mpreg monitor log-lines --url', url),
  acknowledge: about('mpreg monitor acknowledge'),
  /** On the machine of the node. */
  storageInfo: about('mpreg storage info --from'),
  /** On the machine of the node, too: lists damage. */
  storageVerify: about('mpreg storage verify --from'),
  /** For a file or folder that is beside it. */
  storageBeside: (path: string): string =>
    shellCommand('mpreg storage info --from', path.replace(/[\\/][^\\/]+$/, '')),
  discoveryPolicy: 'mpreg discovery policy status',
  health: 'mpreg monitor health --summary',
  linkState: 'mpreg monitor link-state',
  routeTrace: about('mpreg monitor route-trace --destination'),
  clock: 'timedatectl status',
  certificateDates: about('openssl x509 -noout -subject -dates -in'),
  /** The program behind a connection, on the machine that it comes from. */
  programAt: (port: string): string => `ss -tnp sport = :${port}`,
  /**
   * The programs of a machine that are connected to a port, with what they have not read
   * (`Recv-Q`).
   */
  programsConnectedTo: (port: string): string => `ss -tnp dport = :${port}`,
  /** What takes most room on a disk. */
  largestOn: (disk: string): string => `${shellCommand('du -xah', disk)} | sort -h | tail`,
} as const

/**
 * Whether a command that another node wrote can be shown: it is one of `mpreg`, or one of those
 * above that only show something.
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
