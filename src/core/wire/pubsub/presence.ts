/**
 * The node's side of presence: it reads the frames from clients (see presence-client.ts) and
 * defines the messages between nodes. Those are sent as `data` messages, which nodes without
 * presence still forward. A node is queried only if its subscription has {@link PRESENCE_TAG} in
 * the catalog.
 */
import { Type } from 'typebox'
import { copiedText, type PresenceReport } from '../../base/index.ts'
import { nestsDeeper, refuseUnfit, wholeCharacters } from '../codec/carried-text.ts'
import * as t from '../codec/fields.ts'
import { encodeJson, RawJson } from '../codec/json.ts'
import { sliceAt } from '../codec/json-scan.ts'
import { payloadCodec } from '../codec/payload-codec.ts'
import { CorrelationId, frameSchema, Name } from '../codec/schema.ts'
import { FrameError } from '../errors.ts'
import { decodeSubscribe, type Subscription } from './pubsub.ts'

export const PRESENCE_TOPIC = 'mpreg.presence'
export const PRESENCE_TAG = 'mpreg.presence'

/** A member's data is kept small because every watcher receives the data of every member. */
const DATA_BYTES_MAX = 1024
const DATA_DEPTH_MAX = 16

const joinFrame = frameSchema(
  Type.Object({ member: Type.Object({ key: Name, data: Type.Unknown() }) }),
)
const watchFrame = frameSchema(
  Type.Object({ subscription_id: Name, topic: Type.String(), u: CorrelationId }),
)

/**
 * @param identity The name of the client's token.
 * @param user The client's id, if it is one of the application's users.
 * @throws {FrameError} If the frame is invalid.
 */
export function decodePresenceJoin(
  parsed: object,
  text: string,
  identity: string | null,
  user?: string,
): { u: string; subscription: Subscription } {
  const { key } = joinFrame.parse(parsed).member
  const { u, subscription } = decodeSubscribe({ ...parsed, role: 'pubsub-subscribe' })
  const data = checkedMemberData(sliceAt(text, ['member', 'data']) ?? 'null')
  return {
    u,
    subscription: { ...subscription, member: { key, identity, ...(user && { user }), data } },
  }
}

/** @throws {FrameError} If the frame is invalid. */
export function decodePresenceWatch(parsed: unknown): ReturnType<typeof watchFrame.parse> {
  return watchFrame.parse(parsed)
}

/**
 * Validates a member's data and returns it as JSON text that every watcher can parse.
 * @throws {FrameError} If the data is too large, is nested too deeply, or has a number that is out
 *   of range.
 */
export function checkedMemberData(text: string): string {
  const bytes = new TextEncoder().encode(text).length
  if (bytes > DATA_BYTES_MAX)
    throw new FrameError(
      'presence',
      `has ${bytes} bytes of JSON and at most ${DATA_BYTES_MAX} are allowed; pass an id, and look up the rest`,
    )
  if (nestsDeeper(text, DATA_DEPTH_MAX))
    throw new FrameError('presence', `must not nest deeper than ${DATA_DEPTH_MAX} levels`)
  refuseUnfit(text, 'presence')
  return copiedText(wholeCharacters(text))
}

/**
 * A string field that contains JSON. It is inserted into notifications verbatim, so it must be
 * valid JSON.
 */
const memberData: t.Field<string> = {
  ...t.id,
  read(value, reading, at) {
    const text = t.id.read(value, reading, at)
    JSON.parse(text)
    return checkedMemberData(text)
  },
}

const memberRecord = t.record({
  id: t.id,
  identity: t.textOrNull,
  user: t.omittable(t.id),
  data: memberData,
})
export type MemberRecord = t.RecordOf<typeof memberRecord>

/**
 * Identifies the state of one topic's members on one node. Versions increase within a `run`, which
 * is one lifetime of the node's process.
 */
const topicVersion = { topic: t.id, run: t.text(''), version: t.natural() }

const presenceRecords = {
  /**
   * Requests the member lists that differ from these versions, and the changes during the next few
   * seconds.
   */
  ask: t.record({ kind: t.literal('ask'), topics: t.list(t.record(topicVersion)) }),
  list: t.record({ kind: t.literal('list'), ...topicVersion, members: t.list(memberRecord) }),
  change: t.record({
    kind: t.literal('change'),
    ...topicVersion,
    /** The version before the change. */
    since: t.natural(),
    joined: t.list(memberRecord),
    left: t.texts,
  }),
  /** Ends the reply to an `ask`. It shows that the node is alive even when no list differs. */
  answered: t.record({ kind: t.literal('answered') }),
}
export const presencePayloads = payloadCodec(presenceRecords)

export type PresencePayload<
  Kind extends keyof typeof presenceRecords = keyof typeof presenceRecords,
> = t.RecordOf<(typeof presenceRecords)[Kind]>

/** The payload of a watcher's notification. */
export function encodePresenceReport(report: PresenceReport<MemberRecord>): RawJson {
  const shown = ({ data, id, identity, user }: MemberRecord) => ({
    id,
    identity,
    ...(user !== undefined && { user }),
    data: new RawJson(data),
  })
  if ('members' in report) return new RawJson(encodeJson({ members: report.members.map(shown) }))
  return new RawJson(encodeJson({ joined: report.joined.map(shown), left: report.left }))
}
