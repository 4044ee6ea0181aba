/** Follows the output of a job with long polls. Each one can go to another node. */
import { backOff, type LiteEnv, unlessAborted } from '../../../core/base/index.ts'
import type { ContractChecks } from '../../../core/client/contract/checks.ts'
import { parseJson, RPC_CODES, RpcError } from '../../../core/wire/browser.ts'
import type { OutputPage } from '../../wire/browser.ts'
import { jobErrorOf } from '../job-errors.ts'
import { type CallForJobs, isRetryable, POLL_TIMEOUT_MS } from '../job-followers.ts'
import type { OutputEvent, OutputOptions } from './output-api.ts'

interface OutputReaderDeps {
  readonly env: LiteEnv
  readonly call: CallForJobs
  readonly checks?: ContractChecks | undefined
}

interface ReadJob {
  readonly queue: string
  readonly id: string
}

const WAIT_SECONDS = 20
const AT_ONCE_MS = 1_000

export async function* readOutput<Chunk>(
  deps: OutputReaderDeps,
  job: ReadJob,
  options: OutputOptions,
): AsyncGenerator<OutputEvent<Chunk>> {
  const { checks } = deps
  for await (const { after, chunks, end, rewind } of readOutputPages(deps, job, options)) {
    if (rewind !== null) yield { type: 'rewind', offset: rewind }
    for (const [offset, text] of chunks) {
      options.signal?.throwIfAborted()
      const json = parseJson(text)
      const value = checks === undefined ? json : checks.decodeFor(job.queue, json)
      yield { type: 'chunk', offset, value: value as Chunk }
    }
    if (end !== null)
      yield { type: 'end', offset: after, state: end.state, error: end.error ?? undefined }
  }
}

/** @throws {JobNotFoundError} If the job is unknown, or is pruned while it is read. */
export async function* readOutputPages(
  { call, env }: OutputReaderDeps,
  { id, queue }: ReadJob,
  { after = 0, revision = 0, signal }: OutputOptions & { readonly revision?: number },
): AsyncGenerator<OutputPage> {
  const kwargs = { queue_name: queue, job_id: id, after, revision, wait_seconds: WAIT_SECONDS }
  const options = { kwargs, timeoutMs: POLL_TIMEOUT_MS, idempotent: true, signal }
  let page: OutputPage | undefined
  for (let failures = 0; page?.end == null;) {
    signal?.throwIfAborted()
    const askedMs = env.clock.monotonic()
    try {
      page = (await unlessAborted(call(options, 'queue_job_output'), signal)) as OutputPage
    } catch (error) {
      const isLimited = error instanceof RpcError && error.rpcCode === RPC_CODES.rateLimited
      const wasSeen = page !== undefined || failures > 0 || after > 0
      if (signal?.aborted || !(isLimited || isRetryable(error, wasSeen))) throw error
      if (failures === 0 && error instanceof RpcError) {
        const text = `the output of job ${id} of queue ${queue} could not be read, and the client will retry`
        env.log.scope('client.api').warn(`${text}: ${error.message}`)
      }
      await backOff(env, ++failures, signal)
      continue
    }
    failures = 0
    if (page.end?.state === 'unknown') throw jobErrorOf(queue, { job_id: id, ...page.end })
    yield page
    // A node that is stopping, or whose queue is moving, answers at once with nothing.
    const isEmpty = page.after === kwargs.after && page.end === null
    if (isEmpty && env.clock.monotonic() - askedMs < AT_ONCE_MS) await backOff(env, 1, signal)
    kwargs.after = page.after
    kwargs.revision = page.revision
  }
}
