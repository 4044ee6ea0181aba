/**
 * Shows the result of the user's last action, with a button to undo it. It stays until the user
 * closes it or navigates to another page.
 */
import { useSignal } from '@preact/signals'
import { useEffect } from 'preact/hooks'
import type { ActionCall } from '../../../src/core/wire/monitoring/management-actions.ts'
import { place } from '../address.ts'
import { carryOut, done } from '../data/actions.ts'
import { visible } from '../words.ts'
import { asSentence } from './actions.tsx'
import { Copy } from './command.tsx'

export function Outcome() {
  const failure = useSignal('')
  const isSending = useSignal(false)
  const { value: answer } = done
  const here = place.value.path.join('/')
  useEffect(() => {
    done.value = undefined
  }, [here])
  useEffect(() => {
    failure.value = ''
  }, [answer])
  const takeBack = async ({ command: _, ...order }: ActionCall): Promise<void> => {
    if (isSending.value) return
    isSending.value = true
    const reverts = answer?.audit_id ?? undefined
    try {
      await carryOut({ ...order, reverts }, { key: `undo ${reverts}` })
    } catch (error) {
      failure.value = (error as Error).message
    }
    isSending.value = false
  }
  return (
    <div class="outcome" role="status">
      {answer !== undefined && (
        <div>
          <p>{asSentence(answer.summary)}</p>
          {typeof answer.details.token === 'string' && <Token>{answer.details.token}</Token>}
          {failure.value !== '' && <p class="crit">{asSentence(failure.value)}</p>}
          {answer.undo !== null && (
            <button
              type="button"
              class="plain"
              title={visible(answer.undo.command)}
              onClick={() => answer.undo && takeBack(answer.undo)}
            >
              {isSending.value ? 'Waiting for the node…' : 'Undo'}
            </button>
          )}
          <button type="button" class="plain" onClick={() => (done.value = undefined)}>
            Close
          </button>
        </div>
      )}
    </div>
  )
}

/**
 * Shows a newly created token. It is not stored anywhere else, so this is the only chance to copy
 * it.
 */
function Token({ children: token }: { readonly children: string }) {
  return (
    <>
      <p class="token-text">
        <code>{token}</code> <Copy label="the token">{token}</Copy>
      </p>
      <p class="warn">Copy it now: it cannot be shown again.</p>
    </>
  )
}
