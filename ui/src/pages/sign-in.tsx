/**
 * The sign-in page. A node that is reachable from other hosts requires a token. The user pastes it
 * once, and it is exchanged for a cookie that scripts cannot read.
 */
import { useSignal } from '@preact/signals'
import { command } from '../data/api.ts'
import { connect } from '../data/live.ts'

export function SignIn({ reason }: { readonly reason: string }) {
  return (
    <main id="main" class="sign-in">
      <h1>MPREG</h1>
      <p class="lead">{reason}</p>
      <TokenForm title="Open" />
      <p class="faint">
        Enter your personal token, or the value of the node’s setting monitoring_token. The value of
        monitoring_read_token gives read-only access.
      </p>
    </main>
  )
}

/** @param title The label of the submit button. */
export function TokenForm({ title }: { readonly title: string }) {
  const token = useSignal('')
  const problem = useSignal('')
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault()
    problem.value = ''
    try {
      await command('/session', {}, { token: token.value.trim() })
      token.value = ''
      await connect()
    } catch (error) {
      problem.value = (error as Error).message
    }
  }
  return (
    <>
      <form class="token" onSubmit={submit}>
        <label>
          Token
          <input
            type="password"
            name="token"
            autocomplete="off"
            required
            value={token}
            onInput={(event) => {
              token.value = event.currentTarget.value
            }}
          />
        </label>
        <button type="submit" class="act">
          {title}
        </button>
      </form>
      {problem.value !== '' && (
        <p role="alert" class="crit">
          {problem}
        </p>
      )}
    </>
  )
}
