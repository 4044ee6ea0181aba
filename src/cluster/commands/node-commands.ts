/**
 * Followed calls for the application that runs the node. They work like a client's, but without a
 * connection.
 */
import {
  isThenable,
  LinkedList,
  type LogScope,
  type Random,
  ResultInbox,
  type ResultStream,
} from '../../core/base/index.ts'
import { ownCaller, type Progress, resultIn } from '../../core/rpc/index.ts'
import {
  decodeFollow,
  encodeRpcRequest,
  type FollowRequest,
  followedFrame,
  parseJson,
  type WaitFor,
} from '../../core/wire/index.ts'
import type { FollowedRequest, Follower } from './followed-request.ts'

export interface FollowedCallOptions {
  readonly kwargs?: Readonly<Record<string, unknown>> | undefined
  /** The resources that the function must offer. */
  readonly locs?: readonly string[] | undefined
  readonly functionId?: string | undefined
  readonly versionConstraint?: string | undefined
  readonly targetCluster?: string | undefined
  /**
   * What the function waits for before it runs. Arguments refer to the awaited values by the names
   * given here.
   */
  readonly waitFor?: WaitFor | undefined
  /** An id under which other requests can wait for this call's result. */
  readonly id?: string | undefined
  readonly timeoutMs?: number | undefined
  readonly onProgress?: ((progress: Progress) => void) | undefined
}

export interface NodeCommands {
  /**
   * Calls a function anywhere in the fabric, and streams its partial results as they arrive.
   * Leaving the loop early cancels the function.
   */
  stream<Part = unknown, Result = unknown>(
    fun: string,
    ...args: readonly unknown[]
  ): ResultStream<Part, Result>
  /** Like {@link stream}, but with options. */
  streamWith<Part = unknown, Result = unknown>(
    options: FollowedCallOptions,
    fun: string,
    ...args: readonly unknown[]
  ): ResultStream<Part, Result>
}

const COMMAND = 'call'
const PARTS_AHEAD = 100

export function createNodeCommands(
  random: Random,
  clusterId: string,
  log: LogScope,
  follow: (asked: FollowRequest, follower: Follower) => FollowedRequest,
): NodeCommands {
  const source = { caller: ownCaller(clusterId), inFlight: new LinkedList<object>() }

  function streamWith<Part, Result>(
    {
      id,
      kwargs = {},
      locs = [],
      onProgress,
      timeoutMs,
      waitFor = {},
      ...target
    }: FollowedCallOptions,
    fun: string,
    ...args: readonly unknown[]
  ): ResultStream<Part, Result> {
    const failed = (error: unknown): void =>
      log.error(`onProgress of a call of '${fun}' failed`, error)
    function progressed(progress: Progress): void {
      try {
        const outcome: unknown = onProgress?.(progress)
        if (isThenable(outcome)) outcome.then(undefined, failed)
      } catch (error) {
        failed(error)
      }
    }
    const rpc = encodeRpcRequest(random.ulid(), [
      { name: COMMAND, fun, args, kwargs, locs, ...target },
    ])
    const text = followedFrame(rpc, {
      id,
      timeoutMs: timeoutMs ?? Number.POSITIVE_INFINITY,
      isOwnLimit: timeoutMs !== undefined,
      partsAhead: PARTS_AHEAD,
      waits: [{ waitFor }],
    })
    const stream = new ResultInbox<Part, Result>({
      taken: (count) => followed.flow.taken(count),
      cancel() {
        followed.cancel('the loop over its parts has ended')
        stream.fail(new Error(`the loop over the parts of '${fun}' ended before the function did`))
      },
    })
    const followed = follow(decodeFollow(JSON.parse(text), text), {
      source,
      charactersMax: Number.POSITIVE_INFINITY,
      reported(parts, progress) {
        if (progress !== undefined) progressed(progress)
        for (const part of parts) stream.put(parseJson(part) as Part)
      },
      answered(answer) {
        try {
          stream.finish(resultIn(answer, COMMAND) as Result)
        } catch (error) {
          stream.fail(error)
        }
      },
    })
    return stream
  }

  return { streamWith, stream: (fun, ...args) => streamWith({}, fun, ...args) }
}
