/** The tokens page shows who has a token, when it expires, and when it was last used. */
import { useSignal } from '@preact/signals'
import type { TokenRow } from '../../../src/core/wire/monitoring/management-tokens.ts'
import { useAnswer } from '../data/answer.ts'
import { now } from '../data/fabric.ts'
import { Actions } from '../parts/actions.tsx'
import { Asked } from '../parts/asked.tsx'
import { Filter, isFound, NothingFound } from '../parts/filter.tsx'
import { Glyph } from '../parts/glyph.tsx'
import { Heads } from '../parts/listing.tsx'
import { clock, counted, duration, named } from '../words.ts'

const EVERY_MS = 10_000
/** A token that expires within this time is flagged, so that its holder can get a new one. */
const SOON_SECONDS = 7 * 86_400

export function Tokens() {
  const state = useAnswer('/tokens', { query: { limit: 1000 } }, EVERY_MS)
  return (
    <>
      <h1>Tokens</h1>
      <p class="lead">
        Tokens for people and applications. The audit log names the token behind each change.
      </p>
      <NewToken />
      <Asked state={state.value}>
        {({ answered, asked, tokens }) => {
          const shown = tokens.filter((one) => isFound(one.name, one.token_id, one.role ?? ''))
          if (tokens.length === 0) return <p class="nothing">No token has been created yet.</p>
          return (
            <>
              <div class="filters">
                <Filter label="Filter by name, id or role" placeholder="Name, id, role" />
                {answered < asked && (
                  <span class="warn">{`${counted(asked - answered, 'node')} did not answer, so a token may have been used later than shown.`}</span>
                )}
              </div>
              {shown.length === 0 ? (
                <NothingFound path="/tokens" what="token" />
              ) : (
                <TokenTable rows={shown} />
              )}
            </>
          )
        }}
      </Asked>
    </>
  )
}

function NewToken() {
  const name = useSignal('')
  const wanted = name.value.trim()
  return (
    <div class="ask">
      <label>
        New token for
        <input
          placeholder="anna"
          autocomplete="off"
          spellcheck={false}
          value={name}
          onInput={(event) => (name.value = event.currentTarget.value)}
        />
      </label>
      {wanted === '' ? (
        <button type="button" class="act" disabled title="Type a name first">
          Create a token…
        </button>
      ) : (
        <Actions
          subject="token"
          id={wanted}
          name={wanted}
          thing={{}}
          preset={({ name: action }) => (action === 'create' ? {} : undefined)}
        />
      )}
    </div>
  )
}

function TokenTable({ rows }: { readonly rows: readonly TokenRow[] }) {
  return (
    <table>
      <Heads>
        {[
          ['Name'],
          ['Role', 'w-short'],
          ['Created', 'w-time p2'],
          ['By', 'w-short p2'],
          ['Last used', 'w-time p2'],
          ['Expires', 'w-time'],
          [
            <span key="" class="unseen">
              What you can do
            </span>,
            'w-number',
          ],
        ]}
      </Heads>
      <tbody>
        {rows.map((row) => (
          <tr key={row.token_id}>
            <td title={named(row.token_id)}>
              <State row={row} />
              <bdi>{named(row.name || row.token_id)}</bdi>
            </td>
            <td>{row.role ?? '–'}</td>
            <td class="p2">{clock(row.created_at, now.value)}</td>
            <td class="p2">
              <bdi>{named(row.created_by ?? '–')}</bdi>
            </td>
            <td class="p2">{row.used_at === null ? 'never' : clock(row.used_at, now.value)}</td>
            <td>{expiryText(row)}</td>
            <td>
              {isValid(row) && (
                <Actions
                  subject="token"
                  id={row.token_id}
                  name={row.name || row.token_id}
                  thing={row}
                  preset={({ name }) => (name === 'revoke' ? {} : undefined)}
                  isQuiet
                />
              )}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  )
}

function isValid({ expires_at: end, revoked_at: revoked }: TokenRow): boolean {
  return revoked === null && end > now.value
}

function State({ row }: { readonly row: TokenRow }) {
  if (!isValid(row)) return <Glyph mark="info" word="not valid" />
  return row.expires_at - now.value < SOON_SECONDS ? (
    <Glyph mark="warning" word="expires soon" />
  ) : (
    <Glyph mark="ok" word="valid" />
  )
}

function expiryText({ expires_at: end, revoked_at: revoked }: TokenRow): string {
  if (revoked !== null) return `revoked ${clock(revoked, now.value)}`
  return end > now.value ? `in ${duration(end - now.value)}` : clock(end, now.value)
}
