/** Explains what a running request is waiting for. */
import { type Evidence, type Explanation, nearestName } from '../../core/telemetry/index.ts'
import type { RpcRequest } from '../../core/wire/index.ts'
import type { FollowedRequest } from './followed-request.ts'

export interface RequestExplainerDeps {
  followed(): Iterable<FollowedRequest>
  /** Returns all running requests, whether or not they are followed. */
  running(): readonly RpcRequest[]
}

/** The maximum number of ids that are listed when the requested id is unknown. */
const NAMED_MAX = 10

/** @param name The `id` that the caller gave the request, or the id of its frame. */
export function explainRequest(
  { followed, running }: RequestExplainerDeps,
  name: string,
): Explanation {
  const all = [...followed()]
  const found = all.find(({ id, requestId }) => id === name || requestId === name)
  const base = { kind: 'request', name, candidates: [], next: [] } as const
  if (found !== undefined) {
    const { functions, percent, since, step, unmet } = found.state()
    const evidence = unmet.map(
      (wait): Evidence => ({
        what: wait.command,
        at: null,
        text: `waits for ${wait.waited_for}; saw ${wait.saw}`,
      }),
    )
    const [first, ...more] = unmet
    const work = `runs ${functions.join(', ')}${percent === null ? '' : `, ${percent} % done`}${step === null ? '' : `: ${step}`}`
    return {
      ...base,
      verdict: first === undefined ? 'running' : 'waiting',
      reason:
        first === undefined
          ? work
          : `waits for ${first.waited_for}${more.length === 0 ? '' : ` and ${more.length} more`}`,
      since,
      evidence,
    }
  }
  const plain = running().find(({ u }) => u === name)
  if (plain !== undefined) {
    const functions = plain.cmds.map(({ fun }) => fun).join(', ')
    return {
      ...base,
      verdict: 'running',
      reason: `runs ${functions}, and waits for nothing else`,
      since: null,
    }
  }
  const known = all.map(({ id, requestId }) => id ?? requestId)
  const nearest = nearestName(name, known)
  const guess = nearest === undefined ? '' : `; did you mean ${nearest}?`
  const listed =
    known.length === 0 ? '' : ` Followed requests here: ${known.slice(0, NAMED_MAX).join(', ')}`
  return {
    ...base,
    verdict: 'unknown',
    reason: `no request of this id runs here${guess === '' ? '. Ask the node that its client is connected to.' : guess}${listed}`,
    since: null,
  }
}
