/**
 * Sends the output of one job as Server-Sent Events. The id of each event is its offset, so a
 * browser resumes by itself (https://html.spec.whatwg.org/multipage/server-sent-events.html).
 */
import { once } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { LinkedList } from '../../base/index.ts'
import { readOutputPages } from '../../client/for-nodes.ts'
import type { NodeHost } from '../../host/index.ts'
import { type Caller, resultIn } from '../../rpc/index.ts'
import { decodeRpcRequest, encodeJson, type OutputPage } from '../../wire/index.ts'
import { beginEvents, GatewayError } from './gateway-answers.ts'
import type { OutputAddress } from './gateway-paths.ts'

const READ = 'queue_job_output'
/** No id of a job has a space, so no argument can be taken for this command's result. */
const COMMAND = 'read output'

export class OutputStream {
  readonly #host: NodeHost
  readonly #job: OutputAddress
  readonly #response: ServerResponse
  readonly #source: { readonly caller: Caller; readonly inFlight: LinkedList<object> }
  readonly #ended = new AbortController()

  constructor(host: NodeHost, caller: Caller, job: OutputAddress, response: ServerResponse) {
    this.#host = host
    this.#job = job
    this.#response = response
    this.#source = { caller, inFlight: new LinkedList() }
    if (response.destroyed) this.end()
    else response.once('close', () => this.end())
  }

  /** Ends the response early. A browser then connects again, and is checked again. */
  end(): void {
    this.#ended.abort()
  }

  /**
   * Rejects only before the response has begun.
   * @param isAllowed Is asked before each page, because a token may expire or be revoked.
   */
  async send(request: IncomingMessage, isAllowed: () => boolean): Promise<void> {
    const { env, executor } = this.#host
    const { id, queue } = this.#job
    const { signal } = this.#ended
    const after = offsetOf(request)
    const first = await this.#read({ queue_name: queue, job_id: id, after })
    if (first.end?.state === 'unknown') throw unknownJob()
    // This status tells a browser that has had the last event not to connect again.
    if (first.end !== null && request.headers['last-event-id'] === `${first.after}`)
      return void this.#response.writeHead(204).end()
    beginEvents(this.#response)
    try {
      await this.#write(first)
      if (first.end !== null || request.method === 'HEAD') return
      const deps = { env, call: ({ kwargs }: { kwargs: object }) => this.#read(kwargs) }
      for await (const page of readOutputPages(deps, this.#job, { ...first, signal })) {
        if (!isAllowed()) return
        await this.#write(page)
      }
    } catch (error) {
      // The reader's next request gets the status for this error.
      if (!signal.aborted) env.log.scope('server').debug(`output of job ${id} ended: ${error}`)
    } finally {
      executor.abandon(this.#source)
      if (this.#response.writableNeedDrain) this.#response.destroy()
      else this.#response.end()
    }
  }

  async #write(page: OutputPage): Promise<void> {
    const { signal } = this.#ended
    signal.throwIfAborted()
    if (!this.#response.write(eventsOf(page))) await once(this.#response, 'drain', { signal })
  }

  async #read(kwargs: object): Promise<OutputPage> {
    const { env, executor, users } = this.#host
    const frame = {
      role: 'rpc',
      u: env.random.ulid(),
      cmds: [{ name: COMMAND, fun: READ, kwargs }],
    }
    const request = decodeRpcRequest(frame, JSON.stringify(frame))
    const answer = await new Promise<string>((done) =>
      executor.execute(request, this.#source, done),
    )
    return JSON.parse(encodeJson(resultIn(users.errors.frame(answer), COMMAND)))
  }
}

/** The job of another user gets the same answer as one that does not exist. */
export function unknownJob(): GatewayError {
  return new GatewayError(404, 'job_not_found', 'there is no such job, or it is no longer kept')
}

/** A browser keeps the URL when it connects again, so its header counts more. */
function offsetOf({ headers, url = '' }: IncomingMessage): number {
  const given = headers['last-event-id'] || new URLSearchParams(url.split('?')[1]).get('after')
  if (given === null) return 0
  if (/^\d+$/.test(`${given}`) && Number.isSafeInteger(Number(given))) return Number(given)
  throw new GatewayError(400, 'invalid_offset', 'Last-Event-ID and after take the id of an event')
}

/** An empty page becomes a comment, which keeps proxies from closing the connection. */
function eventsOf({ after, chunks, end, rewind }: OutputPage): string {
  const event = (id: number, json: string) => `id: ${id}\ndata: ${json.replaceAll('\r', ' ')}\n\n`
  const events = chunks.map(([offset, json]) => event(offset, json))
  if (rewind !== null) events.unshift(`event: rewind\n${event(rewind, `${rewind}`)}`)
  if (end !== null) events.push(`event: end\n${event(after, JSON.stringify(end))}`)
  return events.join('') || ':\n\n'
}
