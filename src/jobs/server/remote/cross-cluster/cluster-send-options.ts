/** The options for sending a message to several clusters, and their validation. */
import type { QueueMessageGuarantee, QueueSendOptions } from '../../../wire/index.ts'
import {
  checkGuarantee,
  checkMessageId,
  configFrom,
  defaultOptions,
  isMessageId,
  sendOptions,
} from '../../front/config.ts'
import { QueueOptionError } from '../../front/errors.ts'

export interface ClusterSendInit {
  /**
   * The target clusters. The default is those named in `weights`, or else all clusters that have
   * the queue.
   */
  readonly clusters?: readonly string[] | undefined
  /**
   * The fraction of the clusters' total weight that must agree before the message is sent to any of
   * them. It is above 0 and at most 1. By default there is no vote. A quorum requires `clusters` or
   * `weights`, because an unreachable cluster must still be counted.
   */
  readonly quorum?: number | undefined
  /** The weight of each cluster's vote. The default is 1. */
  readonly weights?: Readonly<Record<string, number>> | undefined
  /**
   * The ids of earlier multi-cluster messages sent through this node. This message is sent once
   * they have all arrived, and is not sent if one of them fails.
   */
  readonly after?: readonly string[] | undefined
  /**
   * How many clusters must get the message for the send to succeed. The default is all clusters
   * that it is sent to.
   */
  readonly clustersRequired?: number | undefined
  readonly topic?: string | undefined
  readonly guarantee?: QueueMessageGuarantee | undefined
  readonly options?: QueueSendOptions | undefined
  /**
   * The message's id in every queue. By default a new one is generated. To retry a send without
   * creating duplicates, use the same id within five minutes.
   */
  readonly messageId?: string | undefined
  /** The timeout for the whole operation. The default is 120. */
  readonly timeoutSeconds?: number | undefined
}

export type CheckedClusterSend = ReturnType<typeof checkClusterSend>

const CLUSTERS_MAX = 100
const NAME_CHARACTERS_MAX = 255
const WEIGHT_MAX = 1_000_000
const AFTER_MAX = 100
const TIMEOUT_SECONDS = 120
const TIMEOUT_SECONDS_MAX = 86_400

/**
 * @throws {QueueOptionError} If a value is invalid.
 * @throws {UnknownQueueOptionError} If an option does not exist.
 */
export function checkClusterSend(queue: string, given: ClusterSendInit) {
  const { after = [], messageId, options = {}, weights = {} } = given
  const { timeoutSeconds = TIMEOUT_SECONDS } = given
  const weighed = Object.keys(weights)
  const named = given.clusters ?? (weighed.length > 0 ? weighed : undefined)
  const check: Check = (holds, option, value, wanted) => {
    const where = `message for queue ${queue} in several clusters`
    if (!holds) throw QueueOptionError.ofValue(where, option, value, wanted)
  }
  checkVoters(check, named, given)
  checkNumbers(check, { ...given, timeoutSeconds })
  const areIds = isListOf(after, isMessageId) && after.length <= AFTER_MAX
  check(areIds, 'after', after, `a list of at most ${AFTER_MAX} message ids`)
  const isOther = messageId === undefined || !after.includes(messageId)
  check(isOther, 'after', messageId, 'ids of other messages')
  // Validate the message options now, not after the clusters have agreed.
  sendOptions(queue, options, defaultOptions(configFrom(undefined)))
  return {
    /** Undefined selects all clusters that have the queue. */
    clusters: named && [...new Set(named)],
    quorum: given.quorum,
    weightOf: (cluster: string) =>
      Object.hasOwn(weights, cluster) ? (weights[cluster] as number) : 1,
    after,
    clustersRequired: given.clustersRequired,
    topic: given.topic ?? queue,
    guarantee: checkGuarantee(queue, given.guarantee ?? 'at_least_once'),
    options,
    messageId: messageId === undefined ? undefined : checkMessageId(queue, messageId),
    timeoutSeconds,
  }
}

/** @throws {QueueOptionError} If `holds` is false. */
type Check = (holds: boolean, option: string, value: unknown, wanted: string) => void

function checkVoters(
  check: Check,
  clusters: readonly string[] | undefined,
  { quorum, weights = {} }: ClusterSendInit,
): void {
  const isName = (name: unknown) =>
    typeof name === 'string' && name !== '' && name.length <= NAME_CHARACTERS_MAX
  const areNames =
    clusters === undefined || (isListOf(clusters, isName) && clusters.length <= CLUSTERS_MAX)
  check(areNames, 'clusters', clusters, `a list of at most ${CLUSTERS_MAX} cluster ids`)
  const areWeights = Object.values(weights).every((weight) => isWithin(weight, 0, WEIGHT_MAX))
  check(areWeights, 'weights', weights, `numbers from 0 to ${WEIGHT_MAX} by cluster`)
  const stranger = Object.keys(weights).find((cluster) => clusters?.includes(cluster) === false)
  check(
    stranger === undefined,
    'weights',
    stranger,
    'given only for clusters that the message is sent to',
  )
  const isShare = quorum === undefined || (isWithin(quorum, 0, 1) && quorum > 0)
  check(isShare, 'quorum', quorum, 'a share of the weight above 0 and up to 1')
  const areKnown = quorum === undefined || clusters !== undefined
  const voters = 'the clusters that vote, because an unreachable cluster must be counted too'
  check(areKnown, 'clusters', null, voters)
}

function checkNumbers(
  check: Check,
  { clustersRequired: required, timeoutSeconds = 0 }: ClusterSendInit,
): void {
  const isCount =
    required === undefined || (Number.isInteger(required) && isWithin(required, 1, CLUSTERS_MAX))
  check(isCount, 'clusters_required', required, `a whole number from 1 to ${CLUSTERS_MAX}`)
  const isTime = isWithin(timeoutSeconds, 0, TIMEOUT_SECONDS_MAX) && timeoutSeconds > 0
  const time = `a number of seconds above 0 and up to ${TIMEOUT_SECONDS_MAX}`
  check(isTime, 'timeout_seconds', timeoutSeconds, time)
}

function isWithin(value: unknown, min: number, max: number): boolean {
  return typeof value === 'number' && value >= min && value <= max
}

function isListOf(value: unknown, holds: (item: unknown) => boolean): boolean {
  return Array.isArray(value) && value.every(holds)
}
