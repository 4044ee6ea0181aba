/**
 * Frames of clients. Most requests read or write one value and want nothing else. A client sends
 * those of one turn together, and what is in memory is answered together: without a promise, and
 * with little more than the values.
 */
import { describeThrown, type Env, isThenable } from '../../../base/index.ts'
import {
  type CacheResponse,
  cacheAnalytics,
  cacheResponse,
  decodeCacheRequest,
  encodeJson,
  type Frame,
  FrameError,
  keptValue,
  mayBeLossy,
  quoted,
  RawJson,
  readFrame,
  sliceAt,
  wholeCacheKey,
} from '../../../wire/index.ts'
import type { ClientFrame, System } from '../../contract/index.ts'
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

/** What a read found, or nothing after a write. */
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
   * A text reads the entry of that key; a list of key, value and perhaps time to live writes one.
   * What takes longer is answered later, one by one.
   */
  function many({ requests: wanted, u }: Frame, client: ClientFrame): void {
    if (typeof u !== 'string') throw new FrameError('u', 'must be a string')
    if (!Array.isArray(wanted)) throw new FrameError('requests', 'must be an array')
    const late = new Map<number, Promise<Outcome>>()
    copies.prefetch(wanted.map(keyIn))
    // A request that failed may have left a part of its answer.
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
    /** Numbers of another cache, for whoever reads this node's log. */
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

/** Answers one request of many, which took longer than the others. */
function answerLate(id: string, outcome: Promise<Outcome>, client: ClientFrame): void {
  void outcome.then(
    (reading) => client.answer(valueAnswer(id, reading)),
    (error: unknown) => {
      const problem = problemText(`Cache request error: ${describeThrown(error).message}`)
      client.answer(shortAnswer(id, 'error', problem))
    },
  )
}

/** Of a request as it came, which may be anything. */
function keyIn(asked: unknown): string {
  const key = Array.isArray(asked) ? asked[0] : asked
  return typeof key === 'string' ? key : ''
}

/** A value as the client wrote it. Only numbers and the like can differ from what was parsed. */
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

/** For clients that asked for no metadata. */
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
