/**
 * The client's half of followed requests: what commands can wait for, and frames as text. Knows no
 * validator, so that it also runs in a browser.
 */
import { encodeJson } from '../codec/json.ts'
import { backlogSeconds as sentSeconds } from '../pubsub/pubsub-client.ts'

/** Something that a command waits for. */
export type WaitTarget =
  /** A message on a topic, or on any that fits a pattern. */
  | { readonly topic: string; readonly where?: Conditions; readonly backlogSeconds?: number }
  /**
   * The next message of a queue. It is acknowledged if the request succeeds, and goes back to the
   * queue otherwise.
   */
  | { readonly queue: string }
  /** A value in the cache. With `changed`, one that is written from now on. */
  | { readonly cache: string; readonly where?: Conditions; readonly changed?: boolean }
  /** The result of another request, by the `id` that it was given. */
  | { readonly request: string }

/** Paths into what comes, with the values they must have: `{ 'order.id': 17 }`. */
export type Conditions = Readonly<Record<string, unknown>>

/** By the names under which arguments refer to what came. */
export type WaitFor = Readonly<Record<string, WaitTarget>>

export interface FollowInit {
  /** Under which others can wait for the result. */
  readonly id?: string | undefined
  readonly timeoutMs: number
  /** Partial results that the client takes ahead; undefined: it wants none. */
  readonly partsAhead?: number | undefined
  /** @param command undefined: the only one */
  readonly waits: readonly { readonly command?: string; readonly waitFor: WaitFor }[]
}

const RPC = '{"role":"rpc",'

/**
 * @param rpc the frame of the same request when nobody follows it.
 * @throws EncodingError
 */
export function followedFrame(
  rpc: string,
  { id, partsAhead, timeoutMs, waits }: FollowInit,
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
  // JSON has no infinity.
  const limit = Number.isFinite(timeoutMs) ? { timeout_ms: timeoutMs } : {}
  const more = {
    ...(id !== undefined && { id }),
    ...limit,
    ...(partsAhead !== undefined && { parts_ahead: partsAhead }),
    waits: listed,
  }
  return `{"role":"rpc-follow",${encodeJson(more).slice(1, -1)},${rpc.slice(RPC.length)}`
}

/** Ends a followed request. */
export function followCancel(u: string): string {
  return `{"role":"rpc-cancel","u":${encodeJson(u)}}`
}

/** @param taken how many partial results the client has taken since the beginning */
export function followTaken(u: string, taken: number): string {
  return `{"role":"rpc-taken","u":${encodeJson(u)},"taken":${taken}}`
}
