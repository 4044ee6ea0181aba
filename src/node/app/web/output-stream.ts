/**
 * Sends the output of one job as Server-Sent Events. The id of each event is its offset, so a
 * browser resumes by itself (https://html.spec.whatwg.org/multipage/server-sent-events.html).
 */
import { LinkedList } from '../../../core/base/index.ts'
import { type Caller, resultIn } from '../../../core/rpc/index.ts'
import { decodeRpcRequest, encodeJson } from '../../../core/wire/index.ts'
import { readOutputPages } from '../../../jobs/client/output/read-output.ts'
import type { OutputPage } from '../../../jobs/wire/index.ts'
import type { NodeHost } from '../../host/index.ts'
import { EVENTS_START, GatewayError, unknownJob } from './gateway-answers.ts'
import type { OutputAddress } from './gateway-paths.ts'
import type { OpenRequest } from './open-request.ts'

const READ = 'queue_job_output'
/** No id of a job has a space, so no argument can be taken for this command's result. */
const COMMAND = 'read output'

/** Where a reader wants to begin: after the event of its header, or else after `?after=`. */
export interface OutputPosition {
  readonly lastEventId: string | null | undefined
  readonly query: URLSearchParams
}

export class OutputStream implements OpenRequest {
  readonly #host: NodeHost
  readonly #job: OutputAddress
  readonly #source: { readonly caller: Caller; readonly inFlight: LinkedList<object> }
  readonly #isAllowed: () => boolean | Promise<boolean>
  readonly #ending = new AbortController()
  readonly ended: AbortSignal = this.#ending.signal
  #first: OutputPage | undefined

  /** @param isAllowed Is asked before each page, because a right may expire or be withdrawn. */
  constructor(
    host: NodeHost,
    caller: Caller,
    job: OutputAddress,
    isAllowed: () => boolean | Promise<boolean>,
  ) {
    this.#host = host
    this.#job = job
    this.#isAllowed = isAllowed
    this.#source = { caller, inFlight: new LinkedList() }
  }

  /** Ends the events early. A browser then connects again, and is checked again. */
  end(): void {
    this.#ending.abort()
  }

  /**
   * Reads the first page. Resolves with false if the reader has had the last event. The status 204
   * then tells a browser not to connect again.
   */
  async begin(position: OutputPosition): Promise<boolean> {
    const { id, queue } = this.#job
    const first = await this.#read({ queue_name: queue, job_id: id, after: offsetOf(position) })
    if (first.end?.state === 'unknown') throw unknownJob()
    this.#first = first
    return first.end === null || position.lastEventId !== `${first.after}`
  }

  /** Yields the text of the response, after {@link begin}. It never throws. */
  async *events(): AsyncGenerator<string> {
    const { env, executor } = this.#host
    const [first, signal] = [this.#first as OutputPage, this.ended]
    this.#first = undefined
    try {
      yield EVENTS_START + (signal.aborted ? '' : eventsOf(first))
      if (first.end !== null) return
      const deps = { env, call: ({ kwargs }: { kwargs: object }) => this.#read(kwargs) }
      for await (const page of readOutputPages(deps, this.#job, { ...first, signal })) {
        if (!(await this.#isAllowed()) || signal.aborted) return
        yield eventsOf(page)
      }
    } catch (error) {
      // The reader's next request gets the status for this error.
      if (!signal.aborted)
        env.log.scope('server').debug(`output of job ${this.#job.id} ended: ${error}`)
    } finally {
      executor.abandon(this.#source)
      this.end()
    }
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
    const shown = users.errors.frame(answer, { request, source: this.#source })
    return JSON.parse(encodeJson(resultIn(shown, COMMAND)))
  }
}

/** A browser keeps the URL when it connects again, so its header counts more. */
function offsetOf({ lastEventId, query }: OutputPosition): number {
  const given = lastEventId || query.get('after')
  if (given === null) return 0
  if (/^\d+$/.test(given) && Number.isSafeInteger(Number(given))) return Number(given)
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
