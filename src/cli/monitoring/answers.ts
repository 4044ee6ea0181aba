/**
 * What a command does with the answer of a monitoring service: print it, and end with a failure if
 * it is an error answer.
 */
import { memberAt } from '../../base/index.ts'
import { asSentence } from '../../telemetry/index.ts'
import { type Format, printBody } from '../output/body-output.ts'
import { textAt } from '../output/json-value.ts'
import { CommandFailure } from '../output/outcome.ts'
import type { JsonAnswer, MonitorClient } from './client.ts'

/** Of a URL, with those that are given. */
export function queryOf(
  parameters: Readonly<Record<string, string | number | undefined>>,
): URLSearchParams {
  const given = Object.entries(parameters).filter(([, value]) => value !== undefined)
  return new URLSearchParams(given.map(([name, value]): [string, string] => [name, `${value}`]))
}

/**
 * Asks, prints, and fails after printing where the status is not 200.
 * @throws CommandFailure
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
 * Asks for the body of a successful answer.
 * @throws CommandFailure for any other
 */
export async function bodyOf(client: MonitorClient, path: string): Promise<JsonAnswer['body']> {
  const answer = await client.getJson(path)
  if (answer.status !== 200) throw answerFailure(answer)
  return answer.body
}

/**
 * What `/mgmt/v1/whoami` says.
 * @throws CommandFailure where nothing can be changed through this node
 */
export async function requireChanges(client: MonitorClient): Promise<JsonAnswer['body']> {
  const who = await bodyOf(client, '/mgmt/v1/whoami')
  if (memberAt(who, 'changes_enabled') === true) return who
  throw new CommandFailure(
    `Error: Nothing can be changed through ${client.url}: set mgmt_enabled = true and a monitoring_token on the nodes, or name another node.`,
  )
}

/** Undefined for any other answer, and from a node that does not answer. */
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

/** The node has answered that it does not, or can not. */
export class AnswerFailure extends CommandFailure {
  /** Of HTTP. */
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
      `Error: ${url} is not there. Python nodes do not have it: mpreg monitor endpoints lists what this node has.`,
      status,
    )
  const advice: Readonly<Record<number, string>> = {
    401: '. Show a token that it accepts: --token-file, or MPREG_MONITORING_TOKEN',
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
 * How the web server of Python nodes answers unknown paths. Nodes of this implementation answer
 * with JSON.
 */
const PYTHON_NOT_FOUND = '404: Not Found'
