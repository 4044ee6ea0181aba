/**
 * Carries a question to one hop of a route. The question lists its own path, and each node hands it
 * to a linked neighbour, because the routes that an ordinary query needs may be the broken ones.
 */
import { isObject, memberAt } from '../../../core/base/index.ts'
import { ownCall, ownCaller } from '../../../core/rpc/index.ts'
import { type RouteBreak, routeBreak } from '../../../core/telemetry/index.ts'
import { RawJson, REPORT_FUNCTION, RPC_CODES, RpcError } from '../../../core/wire/index.ts'
import type { RunningFabric } from '../../host/index.ts'
import type { Hop } from './hop-decisions.ts'
import { clusterRefusal, hasLimitedCalls, ownHop } from './hop-decisions.ts'
import { disclosed } from './hop-disclosure.ts'
import {
  type HopAnswer,
  type HopQuestion,
  hopQuestion,
  hopReport,
  reportHop,
} from './hop-report.ts'

export const PATH_NODES_MAX = 32
const HOP_TIMEOUT_MS_MAX = 60_000
/** Each relay waits this much less than the one before, so the last one names a silent node. */
const RELAY_MS = 50
/** A shorter silence is ordinary on an idle link. */
const SILENT_MS_MIN = 2_000
const ANSWER_CHARACTERS_MAX = 50_000
const REFUSES = 'which refuses the question'

/** Returns whether a node has refused the question, for example because a quota is used up. */
export function isQuestionRefused(end: RouteBreak | undefined): boolean {
  return end?.reason === 'rate_limited' || (end?.reason === 'unseen' && end.detail === REFUSES)
}

export function outOfTime(hop: Hop): RouteBreak {
  const detail = 'where the walk reached its limit of time or questions'
  return { ...hop, reason: 'unseen', detail, is_out_of_time: true }
}

/** Answers or relays the question of another node. Resolves with undefined if it is invalid. */
export async function answerHop(
  running: RunningFabric,
  question: HopQuestion,
  askingCluster: string | undefined,
): Promise<HopAnswer | undefined> {
  if (hopQuestion(question) !== undefined || question.path.length > PATH_NODES_MAX) return undefined
  const { path, target } = question
  const self = ownHop(running)
  const ids = path.map((one) => one.node_id)
  const at = ids.indexOf(self.node_id)
  if (new Set(ids).size < ids.length || at < 1 || path[at - 1]?.cluster_id !== askingCluster)
    return undefined
  const { cluster_id: origin } = path[0] as Hop
  const refusal = clusterRefusal(running, origin)
  if (refusal !== undefined) return { end: refusal }
  const reader = path.slice(0, at).findLast((one) => one.cluster_id !== self.cluster_id)?.cluster_id
  if (reader === undefined) return askHop(running, question)

  const report = reportHop(running, { ...question, path: path.slice(0, at + 1) })
  const own = disclosed(running, report, { author: self, reader, target })
  const next = path[at + 1]
  if (next === undefined || 'end' in own) return own
  const { neighbors, next: planned, withheld } = own.report
  if (withheld !== undefined) return { end: withheld }
  // A hidden neighbour must look the same as one that does not exist.
  if (![planned, ...neighbors].some((one) => one?.node_id === next.node_id))
    return { end: { ...next, peer: self, reason: 'unlinked' } }
  const author = path.at(-1) as Hop
  return disclosed(running, await askHop(running, question), { author, reader, target })
}

/** Asks the last node of a path that this node is on. Never rejects. */
export async function askHop(running: RunningFabric, question: HopQuestion): Promise<HopAnswer> {
  const { fabric, host, nodeId, remote } = running
  const { path } = question
  const next = path[path.findIndex((one) => one.node_id === nodeId) + 1]
  if (next === undefined) return reportHop(running, question)
  const ends = { node_id: next.node_id, cluster_id: next.cluster_id, peer: ownHop(running) }
  const unseen = (detail: string): HopAnswer => ({ end: { ...ends, reason: 'unseen', detail } })
  const link = fabric.peers.links().find((one) => one.node_url === next.node_id)
  if (link?.cluster_id !== next.cluster_id) return { end: { ...ends, reason: 'unlinked' } }
  if (link.extensions.length === 0) return unseen('which is a Python node')
  const entry = reportEntry(running, next)
  if (entry === undefined) return unseen('which has no monitoring')
  const timeoutMs = Math.min(question.timeout_ms, HOP_TIMEOUT_MS_MAX)
  const heardBytes = fabric.peers.sender.receivedBytes(next.node_id)
  try {
    const said = await remote.callNode(
      entry,
      { args: ['hop', JSON.stringify({ ...question, timeout_ms: timeoutMs - RELAY_MS })] },
      ownCall(host.env, ownCaller(host.settings.clusterId), REPORT_FUNCTION, timeoutMs),
    )
    const text = said instanceof RawJson ? said.parse() : said
    if (typeof text !== 'string') {
      // The question has the same quota as a call only if both come from this cluster.
      const isOfCall = path[0]?.cluster_id === host.settings.clusterId
      const isLimited = isOfCall && memberAt(text, 'reason') === 'rate_limited'
      return isLimited && hasLimitedCalls(running, host.settings.clusterId)
        ? { end: { ...ends, reason: 'rate_limited', detail: host.settings.clusterId } }
        : unseen(REFUSES)
    }
    return readAnswer(text) ?? unseen('whose answer cannot be read')
  } catch (error) {
    const isLate = error instanceof RpcError && error.rpcCode === RPC_CODES.timedOut
    if (!isLate) return unseen('which could not be asked')
    // A node that has sent anything else meanwhile is only busy or far away.
    const isHeard = fabric.peers.sender.receivedBytes(next.node_id) !== heardBytes
    return isHeard || timeoutMs < SILENT_MS_MIN
      ? { end: outOfTime(ends) }
      : { end: { ...ends, reason: 'silent' } }
  }
}

/** A hub and its leaves do not list each other's reports, which are all called in the same way. */
function reportEntry({ fabric: { catalog, hubs } }: RunningFabric, { cluster_id, node_id }: Hop) {
  const entries = catalog.functionsNamed(REPORT_FUNCTION)
  const model = hubs?.isLeafLink(node_id) ? entries[0] : undefined
  return (
    entries.find((one) => one.node_id === node_id) ?? (model && { ...model, node_id, cluster_id })
  )
}

function readAnswer(text: string): HopAnswer | undefined {
  const answer: unknown = text.length > ANSWER_CHARACTERS_MAX ? undefined : JSON.parse(text)
  if (!isObject(answer)) return undefined
  const wrong = 'end' in answer ? routeBreak(answer.end) : hopReport(answer.report)
  return wrong === undefined ? (answer as HopAnswer) : undefined
}
