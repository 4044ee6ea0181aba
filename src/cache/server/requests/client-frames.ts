/**
 * Handles cache frames from clients. Most requests only read or write one value. A client batches
 * such requests from one turn of its event loop, and those that can be served from memory get one
 * combined reply, which needs no promise and contains little more than the values.
 */

import type { ClientFrame, System } from '../../../cluster/contract/index.ts'
import { describeThrown, type Env, isThenable } from '../../../core/base/index.ts'
import {
  encodeJson,
  type Frame,
  FrameError,
  mayBeLossy,
  quoted,
  RawJson,
  readFrame,
  sliceAt,
} from '../../../core/wire/index.ts'
import {
  type CacheResponse,
  cacheAnalytics,
  cacheResponse,
  decodeCacheRequest,
  keptValue,
  wholeCacheKey,
} from '../../wire/index.ts'
import { elementsOf } from '../advanced/json-parts.ts'
import type { Copies } from '../copies/copies.ts'
import { JoinedText } from '../copies/joined-text.ts'
import { CacheInputError } from '../errors.ts'
import { cacheKeyOf } from '../keys.ts'
import { type Levels, NO_METADATA, ORDINARY, type Reading } from '../levels.ts'
import { loadedValue } from '../loading/freshness.ts'
import type { CacheRequests } from './requests.ts'

export interface ClientFramesDeps {
  readonly env: Pick<Env, 'clock' | 'log'>
  readonly clusterId: string
  readonly copies: Pick<Copies, 'prefetch'>
  readonly levels: Pick<Levels, 'addValue' | 'read' | 'rewrite' | 'write'>
  readonly requests: Pick<CacheRequests, 'answer'>
}

const COMMA = 44

/** The result of a read, or undefined for a miss or a write. */
type Outcome = Reading | undefined

export function clientFrames(deps: ClientFramesDeps): NonNullable<System['roles']> {
  const { clusterId, copies, env, levels, requests } = deps
  const { clock } = env
  const log = env.log.scope('cache')
  const metadata = { ...NO_METADATA, created_by: clusterId }
  const values = new JoinedText()

  function request(frame: Frame, client: ClientFrame): void {
    if (frame.operation === 'many') return many(frame, client)
    const asked = decodeCacheRequest(frame, client.text, clock.wall())
    const isShort = !asked.options.include_metadata
    void requests
      .answer(asked)
      .then((response) =>
        client.answer(isShort ? shortResponse(response) : cacheResponse.write(response)),
      )
  }

  /**
   * Handles a batch of requests. A string reads the entry with that key, and a list of key, value
   * and optional time to live writes an entry. Requests that cannot complete synchronously are
   * answered later, individually.
   */
  function many({ requests: wanted, u }: Frame, client: ClientFrame): void {
    if (typeof u !== 'string') throw new FrameError('u', 'must be a string')
    if (!Array.isArray(wanted)) throw new FrameError('requests', 'must be an array')
    const late = new Map<number, Promise<Outcome>>()
    copies.prefetch(wanted.map(keyIn))
    // An earlier batch that failed may have left part of its reply in the buffer.
    values.clear()
    for (let index = 0; index < wanted.length; index++) {
      const asked: unknown = wanted[index]
      if (index > 0) values.addCharacter(COMMA)
      if (typeof asked === 'string' && levels.addValue(asked, index, values)) continue
      const outcome = readOrWrite(asked, index, client.text)
      if (isThenable(outcome)) {
        late.set(index, outcome)
        values.add('null')
      } else values.add(outcome?.copy.value?.text ?? 'null')
    }
    const later = late.size === 0 ? '' : `,"later":[${[...late.keys()]}]`
    client.answer(
      `{"role":"cache-response","u":${quoted(u)},"status":"hit","values":[${values.take()}]${later}}`,
    )
    for (const [index, outcome] of late) answerLate(`${u}.${index}`, outcome, client)
  }

  function readOrWrite(asked: unknown, index: number, frame: string): Outcome | Promise<Outcome> {
    return typeof asked === 'string' && asked.indexOf(':') > 0
      ? levels.read(wholeCacheKey(asked), ORDINARY)
      : write(asked, index, frame)
  }

  function write(asked: unknown, index: number, frame: string): undefined | Promise<undefined> {
    try {
      return written(asked, index, frame)
    } catch (error) {
      return Promise.reject(error)
    }
  }

  function written(asked: unknown, index: number, frame: string): undefined | Promise<undefined> {
    if (!Array.isArray(asked))
      throw new CacheInputError(
        'each of the requests must be a key such as session:42, or a list of key and value',
      )
    const [key, value, ttl] = asked as readonly unknown[]
    if (value === undefined || value === null)
      throw new CacheInputError('PUT operation requires value')
    if (ttl !== undefined && !(typeof ttl === 'number' && ttl > 0))
      throw new CacheInputError(`the time to live must be more than 0, not ${ttl}`)
    const text = mayBeLossy(value)
      ? keptValue(new RawJson(textOf(index, frame)), 'value').text
      : encodeJson(value)
    const name = typeof key === 'string' ? key : ''
    if (ttl === undefined && levels.rewrite(name, index, text, metadata)) return undefined
    const level = levels.write(
      cacheKeyOf(name),
      new RawJson(text),
      ttl === undefined ? metadata : { ...metadata, ttl_seconds: ttl },
      ORDINARY,
    )
    return isThenable(level) ? level.then(() => undefined) : undefined
  }

  return {
    'cache-request': request,
    /**
     * Receives the statistics of another cache, which are only written to this node's debug log.
     */
    'cache-analytics'(frame, client) {
      const { period, statistics } = readFrame(cacheAnalytics, frame, client.text, clock.wall())
      if (log.debugOn) {
        log.debug(
          `analytics from=${client.caller.remote} seconds=${period.duration_seconds} operations=${statistics.operations.text}`,
        )
      }
    },
  }
}

/** Sends a separate reply for a request of a batch that did not complete synchronously. */
function answerLate(id: string, outcome: Promise<Outcome>, client: ClientFrame): void {
  void outcome.then(
    (reading) => client.answer(valueAnswer(id, reading)),
    (error: unknown) => {
      const problem = problemText(`Cache request error: ${describeThrown(error).message}`)
      client.answer(shortAnswer(id, 'error', problem))
    },
  )
}

/**
 * Returns the key of a request that has not been validated yet, or an empty string if it has none.
 */
function keyIn(asked: unknown): string {
  const key = Array.isArray(asked) ? asked[0] : asked
  return typeof key === 'string' ? key : ''
}

/**
 * Returns a value's text exactly as the client wrote it. Only values such as numbers can differ
 * from their parsed form.
 */
function textOf(index: number, frame: string): string {
  const request = elementsOf(sliceAt(frame, ['requests']) ?? '[]')[index] ?? '[]'
  return elementsOf(request)[1] ?? 'null'
}

function valueAnswer(u: string, reading: Reading | undefined): string {
  const value = reading && loadedValue(reading.copy)
  return value === undefined
    ? shortAnswer(u, 'miss', '')
    : shortAnswer(u, 'hit', `,"entry":{"value":${value.text}}`)
}

/** Encodes a response for a client that did not ask for metadata. */
function shortResponse({ entry, error_message: problem, status, u }: CacheResponse): string {
  const value = entry === undefined ? '' : `,"entry":{"value":${entry.value.text}}`
  return shortAnswer(u, status, problem === undefined ? value : value + problemText(problem))
}

function shortAnswer(u: string, status: CacheResponse['status'], more: string): string {
  return `{"role":"cache-response","u":${quoted(u)},"status":"${status}"${more}}`
}

function problemText(problem: string): string {
  return `,"error_message":${encodeJson(problem)}`
}
