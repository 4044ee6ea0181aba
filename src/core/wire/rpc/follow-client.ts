/**
 * The client's side of followed requests (`rpc-follow`), which can wait for events and stream
 * partial results. This file defines what commands can wait for, and encodes the frames as text. It
 * uses no validators, so that it also runs in a browser.
 */
import { encodeJson } from '../codec/json.ts'
import { backlogSeconds as sentSeconds } from '../pubsub/pubsub-client.ts'

/** Something that a command waits for. */
export type WaitTarget =
  /** Waits for a message on a topic, or on any topic that matches a pattern. */
  | { readonly topic: string; readonly where?: Conditions; readonly backlogSeconds?: number }
  /**
   * Waits for the next message of a queue. The message is acknowledged if the request succeeds, and
   * returned to the queue otherwise.
   */
  | { readonly queue: string }
  /** Waits for a value in the cache. With `changed`, only a value written from now on counts. */
  | { readonly cache: string; readonly where?: Conditions; readonly changed?: boolean }
  /** Waits for the result of another request, identified by the `id` that it was given. */
  | { readonly request: string }

/**
 * Conditions on the awaited value. Each maps a path into the value to what it must equal, as in `{
 * 'order.id': 17 }`.
 */
export type Conditions = Readonly<Record<string, unknown>>

/**
 * The things that a command waits for, keyed by the names with which its arguments refer to the
 * received values.
 */
export type WaitFor = Readonly<Record<string, WaitTarget>>

export interface FollowInit {
  /** The id under which other requests can wait for this request's result. */
  readonly id?: string | undefined
  readonly timeoutMs: number
  /**
   * Whether the caller chose `timeoutMs` for this request, so that it replaces the node's limit.
   */
  readonly isOwnLimit?: boolean | undefined
  /**
   * How many partial results the node may send ahead of what the client has consumed. If undefined,
   * the client wants no partial results.
   */
  readonly partsAhead?: number | undefined
  /** What each command waits for. `command` may be omitted if the request has only one. */
  readonly waits: readonly { readonly command?: string; readonly waitFor: WaitFor }[]
}

const RPC = '{"role":"rpc",'

/**
 * @param rpc The frame of the same request as a plain `rpc` request.
 * @throws {EncodingError} If a value cannot be represented in JSON.
 */
export function followedFrame(
  rpc: string,
  { id, isOwnLimit, partsAhead, timeoutMs, waits }: FollowInit,
): string {
  const listed = waits.flatMap(({ command, waitFor }) =>
    Object.entries(waitFor).map(
      ([name, { backlogSeconds: backlog_seconds, ...target }]: [
        string,
        WaitTarget & { backlogSeconds?: number },
      ]) => ({
        name,
        ...(command !== undefined && { command }),
        ...target,
        ...(backlog_seconds !== undefined && { backlog_seconds: sentSeconds(backlog_seconds) }),
      }),
    ),
  )
  // An infinite timeout is omitted, because JSON cannot represent Infinity.
  const limit = Number.isFinite(timeoutMs) ? { timeout_ms: timeoutMs } : {}
  const more = {
    ...(id !== undefined && { id }),
    ...limit,
    ...(isOwnLimit === true && { own_limit: true }),
    ...(partsAhead !== undefined && { parts_ahead: partsAhead }),
    waits: listed,
  }
  return `{"role":"rpc-follow",${encodeJson(more).slice(1, -1)},${rpc.slice(RPC.length)}`
}

/** Builds the frame that cancels a followed request. */
export function followCancel(u: string): string {
  return `{"role":"rpc-cancel","u":${encodeJson(u)}}`
}

/** @param taken The total number of partial results that the client has consumed. */
export function followTaken(u: string, taken: number): string {
  return `{"role":"rpc-taken","u":${encodeJson(u)},"taken":${taken}}`
}
