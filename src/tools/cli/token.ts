/** `mpreg token` manages signed tokens for users and applications. */
import { randomBytes, randomUUID } from 'node:crypto'
import { type Command, Option } from 'commander'
import { answerFailure, requireChanges } from './monitoring/answers.ts'
import type { MonitorClient } from './monitoring/client.ts'
import {
  type MonitoringFlags,
  monitorClient,
  monitoringOptions,
} from './options/monitoring-options.ts'
import { positiveInteger } from './options/option-values.ts'
import { type FormatFlags, formatOption, printBody } from './output/body-output.ts'
import { listAt, numberAt, textAt } from './output/json-value.ts'
import { CommandFailure, UsageError } from './output/outcome.ts'
import { notice, printResult } from './output/remark.ts'
import { localTime, printTable } from './output/table.ts'

/** The roles in ascending order. Each includes the permissions of the roles before it. */
const ROLES = ['reader', 'operator', 'admin'] as const
type Role = (typeof ROLES)[number]

interface CreateFlags extends MonitoringFlags {
  readonly role: Role
  readonly days: number
  readonly keyFile?: string
  readonly audience?: string
}

interface Created {
  readonly token: string
  readonly id: string
  readonly expiresAt: number
}

const DAYS = 30
const DAY_SECONDS = 86_400
const KEY_BYTES = 32

export function declareTokenCommands(token: Command): void {
  monitoringOptions(token.command('create'))
    .description(
      'Create a token for a person or application, and print it. Nodes that have the key of its signer verify it locally.',
    )
    .argument('<name>', 'owner of the token; this name appears in the audit log')
    .addOption(new Option('--role <role>', 'what it allows').choices(ROLES).default('reader'))
    .option('--days <n>', 'how long it lasts, 366 at most', positiveInteger, DAYS)
    .option('--key-file <file>', 'sign it here with this key, without a node')
    .option('--audience <name>', 'with --key-file: the token_audience of the nodes')
    .action(async (name: string, { audience, days, keyFile, role, ...flags }: CreateFlags) => {
      if (audience !== undefined && keyFile === undefined)
        throw new UsageError(
          '--audience needs --key-file: a node signs for its own token_audience.',
        )
      const {
        expiresAt,
        id,
        token: text,
      } = await (keyFile === undefined
        ? createdByNode(monitorClient(flags), name, role, days)
        : createdHere({ keyFile, audience }, name, role, days))
      notice(
        `${name} is ${role} until ${localTime(expiresAt)}. To undo that: mpreg token revoke ${id}`,
      )
      console.log(text)
    })

  monitoringOptions(token.command('list'))
    .description('List signed tokens: when they expire, and their last use.')
    .addOption(formatOption('table'))
    .action(async ({ format = 'table', ...flags }: MonitoringFlags & FormatFlags) => {
      const answer = await monitorClient(flags).getJson('/mgmt/v1/tokens?limit=1000')
      if (answer.status !== 200) throw answerFailure(answer)
      if (format !== 'table') return printBody(answer.text, format)
      const rows = listAt(answer.body, 'tokens')
      if (rows.length === 0) return printResult('✅', 'No signed token was created or used.')
      printTable({ head: ['Id', 'Whose', 'Role', 'Expires', 'Last used'], rows: rows.map(cellsOf) })
    })

  monitoringOptions(token.command('revoke'))
    .description('Revoke a token on all nodes, and close everything opened with it.')
    .argument('<id>', 'id of the token, as mpreg token list shows it')
    .action(async (id: string, flags: MonitoringFlags) => {
      const body = await runTokenAction(monitorClient(flags), id, 'revoke')
      printResult('✅', `${textAt(body, 'summary')}.`)
    })

  token
    .command('key')
    .description('Print a new key for token_key_files. All nodes get the same one.')
    .action(() => console.log(randomBytes(KEY_BYTES).toString('hex')))
}

async function createdByNode(
  client: MonitorClient,
  name: string,
  role: Role,
  days: number,
): Promise<Created> {
  const body = await runTokenAction(client, name, 'create', { role, days })
  return {
    token: textAt(body, 'details', 'token') ?? '',
    id: textAt(body, 'details', 'token_id') ?? '',
    expiresAt: numberAt(body, 'details', 'expires_at') ?? 0,
  }
}

async function createdHere(
  { audience, keyFile }: { readonly keyFile: string; readonly audience: string | undefined },
  name: string,
  role: Role,
  days: number,
): Promise<Created> {
  const { TokenKeys } = await import('../../node/app/index.ts')
  const issuedAt = Math.floor(Date.now() / 1000)
  const expiresAt = issuedAt + Math.round(days * DAY_SECONDS)
  const id = randomUUID()
  try {
    const keys = await TokenKeys.load([keyFile], audience)
    return { token: await keys.sign({ id, name, role, issuedAt, expiresAt }), id, expiresAt }
  } catch (error) {
    throw new CommandFailure(`Error: ${(error as Error).message}.`, { cause: error })
  }
}

/**
 * Runs a token action on the node and returns the response body.
 * @throws {CommandFailure} If the request is refused. The message gives the reason.
 */
async function runTokenAction(
  client: MonitorClient,
  id: string,
  action: string,
  input: object = {},
): Promise<unknown> {
  await requireChanges(client)
  const answer = await client.postJson(`/mgmt/v1/token/${encodeURIComponent(id)}/${action}`, input)
  if (answer.status !== 200) throw answerFailure(answer)
  return answer.body
}

function cellsOf(row: unknown): readonly string[] {
  const revokedAt = numberAt(row, 'revoked_at')
  return [
    textAt(row, 'token_id') ?? '',
    textAt(row, 'name') || '-',
    textAt(row, 'role') ?? '-',
    revokedAt === undefined
      ? localTime(numberAt(row, 'expires_at'))
      : `revoked ${localTime(revokedAt)} by ${textAt(row, 'revoked_by') || 'another cluster'}`,
    localTime(numberAt(row, 'used_at'), 'never'),
  ]
}
