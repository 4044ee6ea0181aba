/**
 * Helpers that request and print the responses of a monitoring service, and turn error responses
 * into command failures.
 */
import { memberAt } from '../../../core/base/index.ts'
import { asSentence } from '../../../core/telemetry/index.ts'
import { type Format, printBody } from '../output/body-output.ts'
import { textAt } from '../output/json-value.ts'
import { CommandFailure } from '../output/outcome.ts'
import type { JsonAnswer, MonitorClient } from './client.ts'

/** Builds a URL query from the parameters that are not undefined. */
export function queryOf(
  parameters: Readonly<Record<string, string | number | undefined>>,
): URLSearchParams {
  const given = Object.entries(parameters).filter(([, value]) => value !== undefined)
  return new URLSearchParams(given.map(([name, value]): [string, string] => [name, `${value}`]))
}

/**
 * Requests a path and prints the response, even if it is an error.
 * @throws {CommandFailure} After printing, if the status is not 200.
 */
export async function showAnswer(
  client: MonitorClient,
  path: string,
  format: Format = 'json',
  signal?: AbortSignal,
): Promise<void> {
  const answer = await client.getJson(path, { signal })
  printBody(answer.text, format)
  if (answer.status !== 200) throw answerFailure(answer)
}

/**
 * Requests a path and returns the response body.
 * @throws {CommandFailure} If the status is not 200.
 */
export async function bodyOf(client: MonitorClient, path: string): Promise<JsonAnswer['body']> {
  const answer = await client.getJson(path)
  if (answer.status !== 200) throw answerFailure(answer)
  return answer.body
}

/**
 * Checks that the node accepts changes, and returns its `/mgmt/v1/whoami` response.
 * @throws {CommandFailure} If changes are disabled on this node.
 */
export async function requireChanges(client: MonitorClient): Promise<JsonAnswer['body']> {
  const who = await bodyOf(client, '/mgmt/v1/whoami')
  if (memberAt(who, 'changes_enabled') === true) return who
  const token = memberAt(who, 'can_sign_in') === true ? '' : ' and a monitoring_token'
  throw new CommandFailure(
    `Error: Nothing can be changed through ${client.url}: set mgmt_enabled = true${token} on the nodes, or name another node.`,
  )
}

/** Like `bodyOf`, but returns undefined if the status is not 200 or the node does not answer. */
export async function bodyIfAny(
  client: MonitorClient,
  path: string,
  signal?: AbortSignal,
): Promise<JsonAnswer['body'] | undefined> {
  try {
    const { body, status } = await client.getJson(path, { signal })
    return status === 200 ? body : undefined
  } catch (error) {
    if (error instanceof CommandFailure) return undefined
    throw error
  }
}

/** Thrown when the node answers with an error, because it refuses a request or cannot fulfil it. */
export class AnswerFailure extends CommandFailure {
  /** The HTTP status code. */
  readonly status: number

  constructor(text: string, status: number) {
    super(text)
    this.status = status
  }
}

export function answerFailure({ body, status, url }: JsonAnswer): AnswerFailure {
  const managed = textAt(body, 'error', 'message')
  const force =
    textAt(body, 'error', 'reason') === 'force_needed' ? ' An administrator can add --force.' : ''
  if (managed !== undefined && status !== 401)
    return new AnswerFailure(`Error: ${asSentence(managed)}${force}`, status)
  if (status === 404 && textAt(body, 'message') === PYTHON_NOT_FOUND)
    return new AnswerFailure(
      `Error: ${url} does not exist. Python nodes do not have it: mpreg monitor endpoints lists what this node has.`,
      status,
    )
  const advice: Readonly<Record<number, string>> = {
    401: '. Pass a token that it accepts with --token-file or MPREG_MONITORING_TOKEN',
    431: '. A name in it is too long',
    404: '. Does this version of the node have it? See mpreg monitor endpoints',
  }
  const hint =
    status === 404 && body.status === 'error' && !/^404\b/.test(textAt(body, 'message') ?? '')
      ? ''
      : (advice[status] ?? '')
  return new AnswerFailure(
    `Error: ${url} answered ${status}: ${managed ?? textAt(body, 'message') ?? 'no reason given'}${hint}.`,
    status,
  )
}

/**
 * The body that the web server of Python nodes sends for an unknown path. Nodes of this
 * implementation send JSON instead.
 */
const PYTHON_NOT_FOUND = '404: Not Found'
