/** The admin actions on signed tokens. Any node can perform them for the whole fabric. */
import { Type } from 'typebox'
import { MANAGEMENT_ROLES, type ManagementRole } from '../../core/wire/index.ts'
import { actionsOn } from '../contract/index.ts'
import type { NodeTokens } from './node-tokens.ts'
import { isTokenId } from './token-keys.ts'

const action = actionsOn<NodeTokens>('token')
const DAYS = 30
const DAYS_MAX = 366

interface NewTokenInput {
  readonly role?: ManagementRole
  readonly days?: number
}

const withDefaults = ({ days = DAYS, role = 'reader' }: NewTokenInput) => ({ days, role })

export const tokenActions = [
  action({
    name: 'create',
    title: 'Create a token',
    description:
      'Create a signed token for a person or application. The token is shown only once, in the response',
    done: 'given a token',
    permission: 'administer',
    command: 'mpreg token create',
    input: {
      role: Type.Optional(
        Type.Enum([...MANAGEMENT_ROLES], { default: 'reader', description: 'What it allows' }),
      ),
      days: Type.Optional(
        Type.Integer({
          minimum: 1,
          maximum: DAYS_MAX,
          default: DAYS,
          description: 'How long it lasts',
        }),
      ),
    },
    endsWithProcess: true,
    isAwaited: true,
    async preview(tokens, { actor: by, input, name }) {
      const { days, role } = withDefaults(input)
      await tokens.refuseImpossible({ name, by, days, role })
      return `${name} gets a token as ${role} for ${days} days`
    },
    async run(tokens, { actor: by, input, name }) {
      const { text, token } = await tokens.create({ name, by, ...withDefaults(input) })
      const end = new Date(token.expiresAt * 1000).toISOString().slice(0, 10)
      return {
        summary: `${name} got a token as ${token.role} until ${end}`,
        details: { token: text, token_id: token.id, expires_at: token.expiresAt },
        isSecret: true,
        undo: { action: 'revoke', name: token.id },
      }
    },
  }),
  action({
    name: 'revoke',
    title: 'Revoke',
    description:
      'Revoke a signed token on all nodes, and close everything opened with it. This cannot be undone: create a new token instead',
    done: 'revoked',
    permission: 'administer',
    command: 'mpreg token revoke',
    preview: (tokens, { name: id }) => `all nodes refuse ${titleOf(tokens, id)}`,
    async run(tokens, { actor: by, name: id }) {
      const title = titleOf(tokens, id)
      const isNew = await tokens.revoke(id, by)
      return isNew
        ? { summary: `${title} was revoked` }
        : { status: 'unchanged' as const, summary: `${title} was revoked before, or has expired` }
    },
  }),
]

/** @throws {Error} If `id` is not a valid token id. */
function titleOf({ known, revoked }: NodeTokens, id: string): string {
  const name = [...known, ...revoked].find((one) => one.id === id)?.name
  if (name) return `the token ${id} of ${name}`
  if (isTokenId(id)) return `the token ${id}`
  throw new Error(`${id} is not a token id: mpreg token list shows the ids`)
}
