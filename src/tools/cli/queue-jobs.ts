/** The job commands: `mpreg queue submit`, `job` and `cancel`. */
import type { Command } from 'commander'
import { type Client, JobError } from '../../client-node.ts'
import { memberAt } from '../../core/base/index.ts'
import {
  type ConnectionFlags,
  collectPair,
  connecting,
  LASTING,
  pairs,
  value,
  withClient,
} from './client.ts'
import { indentJson } from './output/json-output.ts'
import { listAt, textAt } from './output/json-value.ts'
import { CommandFailure } from './output/outcome.ts'

interface SubmitFlags extends ConnectionFlags {
  readonly id?: string
  readonly topic?: string
  readonly option?: readonly string[]
  readonly after?: readonly string[]
}

const REPLY_TIMEOUT_MS = 15_000

export function declareJobs(queue: Command): void {
  const onQueue = (name: string, description: string): Command =>
    connecting(queue.command(name))
      .description(description)
      .argument('<queue>', 'name of the queue')

  onQueue('submit', 'Send a message as a job, whose outcome the queue keeps.')
    .argument('<payload>', 'what to send, as JSON or plain text')
    .option('--id <id>', 'id of the job; a known one is not submitted again; default: a new id')
    .option('--after <queue=id>', 'a job that has to complete first; repeatable', collectPair)
    .option('--topic <topic>', 'topic of the message; default: the name of the queue')
    .option('--option <name=value>', 'option of the message; repeatable', collectPair)
    .action((name: string, payload: string, flags: SubmitFlags) =>
      withClient(flags, (client) => submit(client, name, payload, flags)),
    )

  onQueue('job', 'Show the state, progress and outcome of a job, and which jobs it waits for.')
    .argument('<id>', 'id of the job')
    .option('--wait', 'wait for the job to end, and fail unless it completed')
    .action((name: string, id: string, flags: ConnectionFlags & { readonly wait?: true }) =>
      withClient(flags, (client) => showJob(client, name, id, flags.wait), flags.wait && LASTING),
    )

  onQueue('cancel', 'Cancel a job. The signal of its handler aborts, and it is not retried.')
    .argument('<id>', 'id of the job')
    .option('--reason <text>', 'reason, reported to callers that wait for the job')
    .action((name: string, id: string, flags: ConnectionFlags & { readonly reason?: string }) =>
      withClient(flags, async (client) => {
        const kwargs = { queue_name: name, job_id: id, reason: flags.reason ?? null }
        const answer = print(await ask(client, 'queue_job_cancel', kwargs))
        if (memberAt(answer, 'cancelled') !== true)
          throw new CommandFailure(
            `Job ${id} of queue ${name} was not cancelled: its state is ${textAt(answer, 'state')}.`,
          )
      }),
    )
}

/**
 * Returns the table rows of blocked jobs for `mpreg queue info`.
 * @param info The result of `queue_info`.
 */
export function blockedJobs(info: unknown): object[] {
  return listAt(memberAt(info, 'jobs'), 'waits').map((job) => ({
    job_id: textAt(job, 'job_id'),
    waits_for: listAt(job, 'waits_for')
      .map((other) => `${textAt(other, 'queue_name')}=${textAt(other, 'job_id')}`)
      .join(' '),
  }))
}

async function submit(
  client: Client,
  name: string,
  payload: string,
  { after = [], id, option, topic }: SubmitFlags,
): Promise<void> {
  const kwargs = {
    queue_name: name,
    payload: value(payload),
    topic: topic ?? null,
    options: pairs(option) ?? null,
    job_id: id ?? null,
    after: after.map((pair) => {
      const at = pair.indexOf('=')
      return { queue_name: pair.slice(0, at), job_id: pair.slice(at + 1) }
    }),
  }
  const problem = textAt(print(await ask(client, 'queue_job_submit', kwargs)), 'error_message')
  if (problem !== undefined) throw new CommandFailure(problem)
}

async function showJob(client: Client, name: string, id: string, waits = false): Promise<void> {
  const failure = waits ? await failureOf(client, name, id) : undefined
  const list = await ask(client, 'queue_job_status', { queue_name: name, job_ids: [id] })
  // Strip the brackets from the one-element array as text, because parsing it would round large
  // numbers in the result.
  const report = print(list.trim().slice(1, -1))
  if (textAt(report, 'state') === 'unknown')
    throw new CommandFailure(`Queue ${name} knows no job ${id}: ${textAt(report, 'error')}.`)
  if (failure !== undefined) throw new CommandFailure(failure)
}

/**
 * Waits for a job to finish.
 * @returns The error message, or undefined if the job completed successfully.
 */
async function failureOf(client: Client, name: string, id: string): Promise<string | undefined> {
  try {
    await client.job(name, id).result()
    return undefined
  } catch (error) {
    if (error instanceof JobError) return error.message
    throw error
  }
}

/** Calls a function and returns its result as raw JSON text. */
async function ask(client: Client, fun: string, kwargs: Record<string, unknown>): Promise<string> {
  return (await client.callRaw({ kwargs, timeoutMs: REPLY_TIMEOUT_MS }, fun)).text
}

/** Prints JSON text and returns its parsed value. */
function print(text: string): unknown {
  process.stdout.write(`${indentJson(text)}\n`)
  return JSON.parse(text)
}
