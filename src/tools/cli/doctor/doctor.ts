/**
 * `mpreg doctor` reports the problems that the queried node knows about, as its dashboard shows
 * them, plus any others that the facts collected from all nodes reveal. `report.ts` prints the
 * result.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import {
  examine,
  type Finding,
  type OfferedFunction,
  shellCommand,
} from '../../../core/telemetry/index.ts'
import { PASSIVE_NODE_ID } from '../../../core/wire/index.ts'
import { systemDoctors } from '../../../node/host/systems/definitions.ts'
import {
  type ComparedFindings,
  comparedFindings,
  findingsOf,
} from '../../../observe/diagnosis/index.ts'
import { bodyIfAny } from '../monitoring/answers.ts'
import { MonitorClient } from '../monitoring/client.ts'
import {
  givenOptions,
  monitoringUrls,
  type SeveralMonitoringFlags,
  severalMonitoringOptions,
  tokenOf,
} from '../options/monitoring-options.ts'
import { positiveSeconds } from '../options/option-values.ts'
import { otherNodes } from '../options/other-nodes.ts'
import { type FormatFlags, formatOption } from '../output/body-output.ts'
import { listAt, textAt } from '../output/json-value.ts'
import { type NextCommand, nextCommands, type WithCommand } from '../output/next-commands.ts'
import { CommandFailure, EXIT_FAILURE, UsageError } from '../output/outcome.ts'
import { notice } from '../output/remark.ts'
import { type FabricWalk, type UnansweredNode, walkFabric } from './fabric-walk.ts'
import { knownProblems } from './known-problems.ts'
import { withSilences } from './known-silences.ts'
import { nodeNames } from './node-names.ts'
import { pastProblems } from './past-problems.ts'
import { isHealthy, printReport, traceCommands } from './report.ts'

export interface WalkFlags extends SeveralMonitoringFlags {
  readonly shareToken?: boolean
}

type DoctorFlags = WalkFlags & FormatFlags & { readonly since?: number }

const NODE_TIMEOUT_SECONDS = 3
/**
 * The delay before the fabric is examined a second time. Nodes notice a broken connection within
 * milliseconds, and reconnect or fail within a few hundred milliseconds.
 */
const RECHECK_DELAY_MS = 1_000
/**
 * The uptime below which a node may not know its own state yet. A node runs its first self-check
 * five seconds after it starts.
 */
const WARM_UP_SECONDS = 6

export function declareDoctor(command: Command, withCommand: WithCommand): void {
  walkOptions(command)
    .addOption(formatOption('table'))
    .option(
      '--since <seconds>',
      'count only failures of the last <seconds>, and list the problems that ended since; default: 300',
      positiveSeconds,
    )
    .action(async (flags: DoctorFlags) => {
      const { findings: found, walk } = await examineFabric(flags)
      refuseWithoutToken(walk, flags)
      const named = namedNode(walk, flags)
      // If every node was examined directly, their facts cover whatever has not been reported to
      // the queried node yet.
      const isWhole = isExamined(walk)
      const known = await knownProblems(named.client, found.length === 0 && !isWhole)
      if (known !== undefined) adviseIfBusy(walk)
      else if (needsList(walk, named))
        throw new CommandFailure(`${named.client.url} did not list its problems. Try again.`)
      const compared = comparedFindings(found, known?.problems ?? [], {
        onlyShown: flags.since !== undefined,
        hasHeardOf: (nodeId) => known?.pending === 0 && named.knows(nodeId),
      })
      const others = await withSilences(unlisted(compared, named), named.client, walk)
      const findings = [...compared.known, ...others]
      const problems = known?.problems ?? []
      printReport({
        walk,
        compared: { ...compared, others },
        problems,
        over: flags.since === undefined ? [] : await pastProblems(named.client, flags.since),
        pending: isWhole ? 0 : known?.pending,
        format: flags.format ?? 'table',
        named: findings.length > 0 ? await nodeNames(named.client) : (text) => text,
        completed:
          isUnexamined(walk) && known === undefined
            ? askAnother(flags)
            : await nextCommands(
                withCommand,
                [
                  ...findings.flatMap((one) => [one.command, one.investigate_command ?? '']),
                  ...problems.flatMap(traceCommands),
                ],
                givenOptions(command, flags),
                named.nodeId,
              ),
      })
      if (!isHealthy(findings)) process.exitCode = EXIT_FAILURE
    })
}

/** A passive node has already judged its facts, together with the calls of the workers. */
function unlisted({ others }: ComparedFindings, { nodeId }: NamedNode): ComparedFindings['others'] {
  return nodeId === PASSIVE_NODE_ID ? [] : others
}

/** Whether only the node's own list of problems can say what is wrong. */
function needsList({ nodes, unreachable }: FabricWalk, { nodeId }: NamedNode): boolean {
  return nodeId === PASSIVE_NODE_ID || (nodes.length === 0 && unreachable.some(isDashboard))
}

function isUnexamined({ nodes, unreachable }: FabricWalk): boolean {
  return nodes.length === 0 && !unreachable.some(isDashboard)
}

function adviseIfBusy(walk: FabricWalk): void {
  if (!isUnexamined(walk)) return
  notice(
    'The node has listed its problems, but could not be examined. If it is busy, try again with a longer --timeout.',
  )
}

/**
 * Advises trying another node when none has answered. The usual follow-up commands would only query
 * the same unreachable node.
 */
function askAnother(flags: DoctorFlags): NextCommand {
  const [other] = otherNodes(monitoringUrls(flags))
  const advice =
    other === undefined ? 'Name another node of the fabric with --url' : 'Ask another one'
  notice(`No node has answered. ${advice}: each knows what is wrong with the others.`)
  return () => (other === undefined ? '' : shellCommand('mpreg doctor --url', other))
}

interface Examined {
  readonly walk: FabricWalk
  readonly findings: readonly Finding[]
}

/**
 * Examines the fabric, and does so again if the first result is ambiguous. A node that has just
 * stopped may still be listed as alive by its peers, so that only its monitoring service seems to
 * be down; the second pass shows whether the node is down too. A node that timed out may answer the
 * second time, and can then report what delayed it.
 */
async function examineFabric(flags: DoctorFlags): Promise<Examined> {
  const first = await examineOnce(flags)
  const isSilent = first.walk.unreachable.some(({ reason }) => reason === 'silent')
  const isOpen = first.findings.some(({ code }) => code === 'monitoring_unreachable')
  const isKnown = first.walk.unreachable.some(
    ({ node_id, reason }) => node_id !== null && reason === 'refused',
  )
  if (!isSilent && !(isOpen && isKnown)) return first
  await sleep(RECHECK_DELAY_MS)
  return examineOnce(flags)
}

async function examineOnce(flags: DoctorFlags): Promise<Examined> {
  const walk = await walkFabric(monitoringUrls(flags), walkOptionsOf(flags))
  const isComplete = walk.unmonitored.length + walk.unreachable.length === 0
  const offered =
    isComplete || walk.nodes.length === 0
      ? new Map()
      : await functionsKnownTo(namedNode(walk, flags).client)
  const exam = examine(
    walk.nodes.map(({ facts }) => facts),
    // A node that requires a token or shows its dashboard is running, so it does not count as a
    // fault.
    walk.unreachable.filter((one) => !needsToken(one) && !isDashboard(one)),
    {
      observedAt: Date.now() / 1000,
      ...(flags.since !== undefined && { recentSeconds: flags.since }),
      known: { offers: (name) => offered.get(name) ?? [], borders: [] },
    },
  )
  return { walk, findings: findingsOf(exam, systemDoctors) }
}

interface NamedNode {
  readonly client: MonitorClient
  readonly nodeId?: string
  knows(nodeId: string): boolean
}

/**
 * Returns the node to query for known problems. It prefers a node from the command line that
 * answered, then any node that answered, then a dashboard, and finally the first URL given.
 */
function namedNode({ nodes, unreachable }: FabricWalk, flags: DoctorFlags): NamedNode {
  const urls = monitoringUrls(flags)
  const found = nodes.find(({ client }) => urls.includes(client.url)) ?? nodes[0]
  if (found !== undefined) {
    const { node_id: nodeId, peers } = found.facts
    const known = new Set([nodeId, ...peers.map((peer) => peer.node_id)])
    return { client: found.client, nodeId, knows: (id) => known.has(id) }
  }
  const url = unreachable.find(isDashboard)?.monitoring_url ?? urls[0] ?? ''
  return {
    client: new MonitorClient({ url, token: tokenOf(flags), timeoutMs: flags.timeout * 1000 }),
    knows: () => false,
  }
}

/**
 * Fails if no node answered and at least one demanded a different token, because such a result says
 * nothing about the fabric's health.
 * @throws {UsageError} If the token is missing or was rejected.
 */
function refuseWithoutToken({ nodes, unreachable }: FabricWalk, flags: DoctorFlags): void {
  const first = unreachable.find(needsToken)
  if (nodes.length > 0 || first === undefined) return
  throw new UsageError(
    tokenOf(flags) === undefined
      ? `${first.monitoring_url} answers only with its monitoring token. Name a file that has it with --token-file, or set MPREG_MONITORING_TOKEN.`
      : `${first.monitoring_url} refuses this token: --token-file and MPREG_MONITORING_TOKEN take the monitoring_token or monitoring_read_token of its settings.`,
  )
}

/**
 * Returns whether every node was queried directly and has been up long enough to know its peers and
 * its own state.
 */
function isExamined({ nodes, unmonitored, unreachable }: FabricWalk): boolean {
  return (
    unmonitored.length + unreachable.length === 0 &&
    nodes.every(({ facts }) => facts.uptime_seconds >= WARM_UP_SECONDS)
  )
}

function isDashboard({ is_dashboard }: UnansweredNode): boolean {
  return is_dashboard === true
}

function needsToken({ needs_token }: UnansweredNode): boolean {
  return needs_token === true
}

/**
 * Fetches the function catalog from a node. Nodes that could not be examined may offer functions
 * that are called on other nodes.
 */
async function functionsKnownTo(
  client: MonitorClient,
): Promise<ReadonlyMap<string, readonly OfferedFunction[]>> {
  const body = await bodyIfAny(client, '/mgmt/v1/catalog?type=functions&limit=1000')
  return new Map(
    listAt(body, 'functions').map((one) => {
      const texts = (name: string): string[] =>
        listAt(one, name).filter((text) => typeof text === 'string')
      const resources = texts('resources')
      const offers = texts('clusters').flatMap((cluster_id) =>
        texts('versions').map(
          (version): OfferedFunction => ({ cluster_id, version, resources, function_id: '' }),
        ),
      )
      return [textAt(one, 'name') ?? '', offers]
    }),
  )
}

/** Adds the options for commands that start at the given nodes and then visit all others. */
export function walkOptions(command: Command): Command {
  return severalMonitoringOptions(command, NODE_TIMEOUT_SECONDS).option(
    '--share-token',
    'also send the token to nodes found through others',
  )
}

/**
 * Converts command-line flags to options for `walkFabric`.
 * @throws {UsageError} If the token options conflict, or the token is unreadable or malformed.
 */
export function walkOptionsOf(flags: WalkFlags): Parameters<typeof walkFabric>[1] {
  return {
    token: tokenOf(flags),
    sharesToken: flags.shareToken === true,
    timeoutMs: flags.timeout * 1000,
  }
}
