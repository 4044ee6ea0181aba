/**
 * Sends followed calls, which wait for events before they run or send reports while they run.
 *
 * These calls use their own frame type. A node that does not know the frame refuses it without
 * running anything, so a call that must wait is never run immediately by mistake.
 */
import { describeThrown, type LogScope } from '../base/index.ts'
import { followCancel, followTaken, RpcError } from '../wire/browser.ts'
import type { ResponseFrame } from './answer.ts'
import { WaitUnsupportedError } from './errors.ts'
import type { StreamOptions } from './options.ts'
import type { OwnerCallbacks } from './owner-callbacks.ts'
import type { ResponseKind } from './pending-request.ts'

export interface PartReceiver {
  /** How many partial results the receiver accepts ahead of those that it has consumed. */
  readonly partsAhead: number
  readonly onProgress?: StreamOptions['onProgress']
  /**
   * Called for each report from the node.
   * @param characters The length of the frame.
   * @param taken Tells the node the total number of parts consumed so far.
   */
  received(parts: readonly unknown[], characters: number, taken: (count: number) => void): void
}

interface Report {
  readonly request_id: unknown
  readonly parts: readonly unknown[]
  readonly progress: { readonly percent: number | null; readonly step: string | null }
}

export interface FollowedDeps {
  readonly url: string
  readonly log: LogScope
  ask<T>(
    u: string,
    text: string,
    kind: ResponseKind,
    timeoutMs: number,
    signal?: AbortSignal,
    fun?: string,
    traceKey?: string,
  ): Promise<T>
  readonly callbacks: OwnerCallbacks
  /** Sends a frame that gets no answer. */
  send(text: string): void
}

export interface FollowedRequest {
  readonly u: string
  readonly text: string
  readonly kind: ResponseKind
  readonly timeoutMs: number
  readonly signal?: AbortSignal | undefined
  readonly receiver?: PartReceiver | undefined
  /** Called with the first part of each report. */
  readonly onPart?: (part: unknown) => void
  readonly traceKey?: string | undefined
  /**
   * The same request as a plain frame, for nodes that do not support followed calls. It is
   * undefined if the call must wait for an event, because then there is no fallback.
   */
  readonly plainText: string | undefined
}

/**
 * Extra time allowed for the answer. The node enforces the timeout itself, and its answer says
 * which event was missing.
 */
const ANSWER_MS = 1_000
const REFUSED = 'Invalid RPC request role: rpc-follow'

export type Followed = ReturnType<typeof createFollowed>

export function createFollowed({ ask, callbacks, log, send, url }: FollowedDeps) {
  const running = new Map<unknown, FollowedRequest>()
  let isNoted = false

  return {
    async run<T>(request: FollowedRequest): Promise<T> {
      const { kind, plainText, signal, text, timeoutMs, traceKey, u } = request
      const cancel = (): void => send(followCancel(u))
      running.set(u, request)
      signal?.addEventListener('abort', cancel, { once: true })
      try {
        return await ask<T>(u, text, kind, timeoutMs + ANSWER_MS, signal, undefined, traceKey)
      } catch (error) {
        if (!(error instanceof RpcError) || !describeThrown(error).message.startsWith(REFUSED))
          throw error
        if (plainText === undefined) {
          throw new WaitUnsupportedError(
            `${url} does not support waitFor, because it runs another implementation; nothing has run`,
            { cause: error },
          )
        }
        if (!isNoted)
          log.warn(
            `${url} does not send partial results, because it runs another implementation; calls still get their final result`,
          )
        isNoted = true
      } finally {
        running.delete(u)
        signal?.removeEventListener('abort', cancel)
      }
      return ask<T>(u, plainText, kind, timeoutMs, signal)
    },

    /** Returns whether a request must wait for an event before it runs. */
    isWaiting: (u: string): boolean => running.has(u) && running.get(u)?.plainText === undefined,

    /**
     * Passes a report to its receiver. Returns false if the frame is not a report or arrives too
     * late.
     */
    reported(frame: ResponseFrame, characters: number): boolean {
      const { parts, progress, request_id: u } = frame as ResponseFrame & Partial<Report>
      const { onPart, receiver } = running.get(u) ?? {}
      if (receiver === undefined || !Array.isArray(parts)) return false
      if (progress) callbacks.run('onProgress', () => receiver.onProgress?.(progress))
      if (parts.length > 0) onPart?.(parts[0])
      receiver.received(parts, characters, (count) => send(followTaken(u as string, count)))
      return true
    },
  }
}
