/**
 * Lists a queue's messages with checkboxes. Also decides which actions apply to the selected
 * messages, to all messages of one kind, or to the whole queue.
 */
import { useSignal } from '@preact/signals'
import type { ComponentChildren } from 'preact'
import type { OfferedAction } from '../../../src/core/wire/monitoring/management-actions.ts'
import type {
  DeadLetterRow,
  MessageRow,
} from '../../../src/core/wire/monitoring/management-messages.ts'
import type { QueueDetail } from '../../../src/core/wire/monitoring/management-queues.ts'
import { useAnswer } from '../data/answer.ts'
import { now } from '../data/fabric.ts'
import { clock, counted, duration, named, visible, whole } from '../words.ts'
import { schemaOf } from './action-fields.tsx'
import { Actions, type Preset } from './actions.tsx'
import { Asked } from './asked.tsx'
import { Heads } from './listing.tsx'
import { WhenOpened } from './when-opened.tsx'

const EVERY_MS = 5_000
const SHOWN_MAX = 100
/** The maximum number of characters of a payload that are shown in its row. */
const LINE_MAX = 160

/**
 * The inputs that select messages. The list in which the user acts determines them, so none of them
 * needs a form field.
 */
const CHOICE = {
  message_ids: undefined,
  error: undefined,
  dead_letters: undefined,
  moved: undefined,
}

/** Selects the actions that apply to the whole queue. */
export function onWholeQueue(action: OfferedAction): Preset | undefined {
  const { properties, required } = schemaOf(action)
  const isOnDeadLetters = 'error' in properties && !('dead_letters' in properties)
  if ('job_ids' in properties || 'job_id' in properties) return undefined
  return isOnDeadLetters || required.includes('message_ids') ? undefined : CHOICE
}

/**
 * Selects the actions that apply to dead letters.
 *
 * @param chosen The dead letters to act on, by id or by error. If neither is given, the action
 *   applies to all of them.
 */
export function onDeadLetters(chosen: {
  readonly message_ids?: readonly string[]
  readonly error?: string | undefined
}): (action: OfferedAction) => Preset | undefined {
  return (action) => {
    const { properties } = schemaOf(action)
    if (!('error' in properties) || 'job_ids' in properties) return undefined
    return { ...CHOICE, ...chosen, ...('dead_letters' in properties && { dead_letters: true }) }
  }
}

function onMessages(ids: readonly string[]): (action: OfferedAction) => Preset | undefined {
  return (action) => {
    const { properties } = schemaOf(action)
    const takesWaiting = !('error' in properties) || 'dead_letters' in properties
    return 'message_ids' in properties && takesWaiting && ids.length > 0
      ? { ...CHOICE, message_ids: ids }
      : undefined
  }
}

/** The messages are only fetched when the user opens this section. */
export function WaitingMessages({ queue }: { readonly queue: QueueDetail }) {
  if (queue.waiting === 0) return null
  return (
    <WhenOpened title="Messages that wait">
      <Waiting queue={queue} />
    </WhenOpened>
  )
}

function Waiting({ queue }: { readonly queue: QueueDetail }) {
  const { cluster_id: cluster, name } = queue
  const state = useAnswer(
    '/queues/{cluster}/{name}/messages',
    { parts: { cluster, name }, query: { limit: SHOWN_MAX } },
    EVERY_MS,
  ).value
  return (
    <Asked state={state}>
      {({ messages, page }) => (
        <MessageTable rows={messages} total={page.total} heads={['Message', 'Waits for']}>
          {(ids) =>
            ids.length === 0 ? (
              <p class="quiet">Select messages to act on them.</p>
            ) : (
              <Actions
                subject="queue"
                id={`${cluster}/${name}`}
                name={name}
                thing={queue}
                preset={onMessages(ids)}
              >
                <span class="quiet">{`${counted(ids.length, 'message')}:`}</span>
              </Actions>
            )
          }
        </MessageTable>
      )}
    </Asked>
  )
}

interface MessageTableProps {
  readonly rows: readonly (MessageRow | DeadLetterRow)[]
  /** The total number of messages, including those that are not listed. */
  readonly total: number
  readonly heads: readonly [what: string, age: string]
  /**
   * Renders the content above the table.
   *
   * @param ids The ids of the selected messages.
   */
  readonly children: (ids: readonly string[]) => ComponentChildren
}

export function MessageTable({ children, heads, rows, total }: MessageTableProps) {
  const ticked = useSignal<ReadonlySet<string>>(new Set())
  // Ignore selected messages that are no longer listed, because a consumer or another user may have
  // handled them.
  const ids = rows.map(({ message_id: id }) => id).filter((id) => ticked.value.has(id))
  const tick = (some: readonly string[], isTicked: boolean): void => {
    const rest = [...ticked.value].filter((id) => !some.includes(id))
    ticked.value = new Set(isTicked ? [...rest, ...some] : rest)
  }
  const all = (
    <Tick
      label="All that are listed"
      isTicked={rows.length > 0 && ids.length === rows.length}
      onChange={(isTicked) =>
        tick(
          rows.map((row) => row.message_id),
          isTicked,
        )
      }
    />
  )
  return (
    <>
      {children(ids)}
      <table class="letters">
        <Heads>
          {[
            [all, 'w-tick'],
            [heads[0]],
            ['Deliveries', 'num w-number p2'],
            [heads[1], 'num w-number'],
          ]}
        </Heads>
        <tbody>
          {rows.map((row) => (
            <Message
              key={row.message_id}
              row={row}
              isTicked={ticked.value.has(row.message_id)}
              onChange={(isTicked) => tick([row.message_id], isTicked)}
            />
          ))}
        </tbody>
      </table>
      {total > rows.length && (
        <p class="faint">{`The first ${whole(rows.length)} of ${whole(total)}.`}</p>
      )}
    </>
  )
}

interface MessageProps {
  readonly row: MessageRow | DeadLetterRow
  readonly isTicked: boolean
  readonly onChange: (isTicked: boolean) => void
}

function Message({ isTicked, onChange, row }: MessageProps) {
  const { attempts, message_id: id } = row
  const error = 'error' in row ? row.error : ''
  const at = 'died_at' in row ? row.died_at : row.sent_at
  return (
    <tr>
      <td>
        <Tick
          label={error === '' ? id : `${id}: ${error}`}
          isTicked={isTicked}
          onChange={onChange}
        />
      </td>
      <td class="wrap">
        {visible(error)}
        <Payload row={row} />
      </td>
      <td class="num p2">{whole(attempts)}</td>
      <td class="num" title={clock(at, now.value, true)}>
        {duration(now.value - at)}
      </td>
    </tr>
  )
}

/** Shows a message's payload. A long payload is shortened and can be expanded. */
function Payload({
  row: { is_cut: isCut, message_id: id, payload, topic },
}: {
  readonly row: MessageRow
}) {
  const text = visible(payload)
  const isLong = isCut || text.length > LINE_MAX
  const line = `${visible(topic)} ${text.slice(0, LINE_MAX)}${isLong ? '…' : ''}`.trim()
  if (!isLong)
    return (
      <div class="quiet">
        <code title={named(id)}>{line}</code>
      </div>
    )
  return (
    <details>
      <summary>
        <code title={named(id)}>{line}</code>
      </summary>
      <code>{text}</code>
      {isCut && <p class="faint">Only the beginning is shown.</p>}
    </details>
  )
}

interface TickProps {
  readonly label: string
  readonly isTicked: boolean
  readonly onChange: (isTicked: boolean) => void
}

function Tick({ isTicked, label, onChange }: TickProps) {
  return (
    <label class="pick">
      <input
        type="checkbox"
        aria-label={named(label)}
        checked={isTicked}
        onChange={(event) => onChange(event.currentTarget.checked)}
      />
    </label>
  )
}
