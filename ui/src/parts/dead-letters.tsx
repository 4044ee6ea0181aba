/**
 * Lists a queue's dead letters with their errors. The user can redrive, move or delete all of them,
 * those with a given error, or the selected ones.
 */
import { useSignal } from '@preact/signals'
import type { DeadLetterGroup } from '../../../src/core/wire/monitoring/management-messages.ts'
import type { QueueDetail } from '../../../src/core/wire/monitoring/management-queues.ts'
import { useAnswer } from '../data/answer.ts'
import { Refusal } from '../data/api.ts'
import { mayOperate, now, who } from '../data/fabric.ts'
import { clock, counted, named, visible, whole } from '../words.ts'
import { Actions } from './actions.tsx'
import { Asked } from './asked.tsx'
import { Listing } from './listing.tsx'
import { MessageTable, onDeadLetters } from './queue-messages.tsx'

const EVERY_MS = 5_000
const SHOWN_MAX = 100
/**
 * The maximum number of error filters to show. Messages with rarer errors can still be selected
 * individually.
 */
const ERRORS_MAX = 8

export function DeadLetters({ queue }: { readonly queue: QueueDetail }) {
  if (queue.dead_letters === 0)
    return (
      <section>
        <h2>Dead letters</h2>
        <p class="quiet">There are none.</p>
      </section>
    )
  // Only users who may operate the queue can see the messages themselves.
  return mayOperate() ? <Letters queue={queue} /> : <Reasons queue={queue} />
}

function Letters({ queue }: { readonly queue: QueueDetail }) {
  const { cluster_id: cluster, name } = queue
  const error = useSignal<string | undefined>(undefined)
  const state = useAnswer(
    '/queues/{cluster}/{name}/dead-letters',
    { parts: { cluster, name }, query: { error: error.value, limit: SHOWN_MAX } },
    EVERY_MS,
  ).value
  // Fall back to the summary if the request is refused, as it is when the queue's node lacks
  // `mgmt_enabled`.
  if (state.answer === undefined && state.problem instanceof Refusal)
    return <Reasons queue={queue} />
  return (
    <section>
      <h2>Dead letters</h2>
      <Asked state={state}>
        {({ dead_letters: letters, errors, page: { total } }) => (
          <>
            <Errors groups={errors} chosen={error.value} choose={(one) => (error.value = one)} />
            <MessageTable
              key={error.value}
              rows={letters}
              total={total}
              heads={['Error, and message', 'Dead for']}
            >
              {(ids) => (
                <Actions
                  subject="queue"
                  id={`${cluster}/${name}`}
                  name={name}
                  thing={queue}
                  preset={onDeadLetters(
                    ids.length > 0 ? { message_ids: ids } : { error: error.value },
                  )}
                >
                  <span class="quiet">{`${whichOf(ids.length, error.value, total)}:`}</span>
                </Actions>
              )}
            </MessageTable>
          </>
        )}
      </Asked>
    </section>
  )
}

function whichOf(ticked: number, error: string | undefined, total: number): string {
  if (ticked > 0) return counted(ticked, 'message')
  return error === undefined ? `All ${whole(total)}` : `${whole(total)} with this error`
}

interface ErrorsProps {
  readonly groups: readonly DeadLetterGroup[]
  readonly chosen: string | undefined
  readonly choose: (error: string | undefined) => void
}

function Errors({ choose, chosen, groups }: ErrorsProps) {
  if (groups.length < 2 && chosen === undefined) return null
  const all = groups.reduce((sum, { count }) => sum + count, 0)
  const shown = groups.filter(({ error }, at) => at < ERRORS_MAX || error === chosen)
  return (
    <fieldset class="filters" aria-label="Error">
      {[{ error: undefined, count: all }, ...shown].map(({ count, error }) => (
        <button
          key={error ?? ''}
          type="button"
          aria-pressed={chosen === error}
          onClick={() => choose(error)}
        >
          {error === undefined ? 'All' : named(error)} <span class="faint">{whole(count)}</span>
        </button>
      ))}
      {shown.length < groups.length && (
        <span class="faint">{`and ${counted(groups.length - shown.length, 'rarer error')}`}</span>
      )}
    </fieldset>
  )
}

function Reasons({ queue: { dead_letters_by_reason: reasons } }: { readonly queue: QueueDetail }) {
  return (
    <div>
      <Listing
        title="Dead letters, by reason"
        none="Their reasons are not known."
        heads={[['Reason'], ['Messages', 'num w-number'], ['Latest', 'num w-number']]}
      >
        {reasons.map(({ count, last_at, reason }) => (
          <tr key={reason}>
            <td class="wrap">{visible(reason)}</td>
            <td class="num">{whole(count)}</td>
            <td class="num">{clock(last_at, now.value)}</td>
          </tr>
        ))}
      </Listing>
      {!mayOperate() && who.value?.can_sign_in && (
        <p class="quiet">With an operator’s token you can read these messages and redrive them.</p>
      )}
    </div>
  )
}
