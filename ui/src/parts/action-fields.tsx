/** Fields for what an action takes, as its schema describes it. */
import { useId } from 'preact/hooks'
import type { OfferedAction } from '../../../src/wire/monitoring/management-actions.ts'
import { useAnswer } from '../data/answer.ts'
import { capitalized, visible } from '../words.ts'

/** As JSON Schema has it; what is not listed here is text. */
interface Member {
  readonly type?: string
  readonly description?: string
  readonly enum?: readonly unknown[]
  readonly anyOf?: readonly { readonly const?: unknown }[]
  readonly minimum?: number
  readonly maximum?: number
  readonly default?: unknown
  /** It is the name of such a thing, of the same cluster. */
  readonly 'x-subject'?: string
  readonly items?: { readonly type?: string }
}

export interface ActionField extends Member {
  readonly name: string
  readonly isRequired: boolean
  /** Undefined: anything. */
  readonly choices: readonly string[] | undefined
}

/** What was typed or chosen, by name. */
export type Typed = Readonly<Record<string, string>>

interface Schema {
  readonly properties: Readonly<Record<string, Member>>
  readonly required: readonly string[]
}

export function schemaOf({ input }: OfferedAction): Schema {
  return { properties: {}, required: [], ...(input as Partial<Schema>) }
}

/** @param preset what is settled already, and needs no field */
export function fieldsOf(action: OfferedAction, preset: object): readonly ActionField[] {
  const { properties, required } = schemaOf(action)
  return Object.entries(properties)
    .filter(([name]) => !(name in preset))
    .map(([name, member]) => ({
      ...member,
      name,
      isRequired: required.includes(name),
      choices: choicesOf(member)
        ?.filter((one) => one !== undefined)
        .map(String),
    }))
}

/**
 * One that is neither set nor has a default stays as it is at the node: a box could not show that.
 */
function choicesOf(member: Member): readonly unknown[] | undefined {
  if (member.type === 'boolean' && member.default === undefined) return [true, false]
  return member.enum ?? member.anyOf?.map((one) => one.const)
}

/** What is left empty is left out. */
export function inputOf(fields: readonly ActionField[], typed: Typed): Record<string, unknown> {
  return Object.fromEntries(
    fields.flatMap((field) => {
      const text = typed[field.name]?.trim() ?? ''
      return text === '' ? [] : [[field.name, typedValue(field, text)]]
    }),
  )
}

function typedValue({ items, type }: ActionField, text: string): unknown {
  if (type === 'boolean') return text === 'true'
  if (type === 'integer' || type === 'number') return Number(text)
  if (type !== 'array') return text
  return items?.type === 'string' ? text.split(/[\s,]+/) : jsonList(text)
}

/** What is no JSON is sent as it is: the node says what is wrong with it. */
function jsonList(text: string): unknown {
  try {
    return [JSON.parse(text)].flat()
  } catch {
    return [text]
  }
}

export function isComplete(fields: readonly ActionField[], typed: Typed): boolean {
  return fields.every(({ isRequired, name }) => !isRequired || (typed[name] ?? '').trim() !== '')
}

interface FieldProps {
  readonly field: ActionField
  /** What the action is done to: `CLUSTER/NAME`. */
  readonly target: string
  readonly value: string
  readonly onChange: (value: string) => void
}

export function Field(props: FieldProps) {
  const { choices, description = '', isRequired, name, type } = props.field
  const id = useId()
  const title = capitalized(visible(name.replaceAll('_', ' ')))
  const about = visible(description)
  if (type === 'boolean' && choices === undefined)
    return (
      <label class="tick">
        <input
          type="checkbox"
          checked={props.value === 'true'}
          onChange={(event) => props.onChange(String(event.currentTarget.checked))}
        />
        {about || title}
      </label>
    )
  return (
    <div class="field">
      <label for={id}>
        <span>
          {title}
          {!isRequired && <span class="faint"> (optional)</span>}
        </span>
      </label>
      <Control {...props} id={id} />
      {about !== '' && (
        <span id={`${id}-about`} class="faint">
          {about}
        </span>
      )}
    </div>
  )
}

function Control({ field, id, onChange, target, value }: FieldProps & { readonly id: string }) {
  const { choices, isRequired, maximum, minimum, type } = field
  const common = { id, 'aria-describedby': `${id}-about`, required: isRequired, value }
  const typeIn = (event: { readonly currentTarget: HTMLInputElement }): void =>
    onChange(event.currentTarget.value)
  if (choices === undefined && (type === 'integer' || type === 'number'))
    return (
      <input
        {...common}
        type="number"
        min={minimum}
        max={maximum}
        step={type === 'number' ? 'any' : undefined}
        onInput={typeIn}
      />
    )
  if (choices === undefined && field['x-subject'] === 'queue')
    return (
      <>
        <input
          {...common}
          list={`${id}-known`}
          autocomplete="off"
          spellcheck={false}
          onInput={typeIn}
        />
        <OtherQueues id={`${id}-known`} target={target} />
      </>
    )
  if (choices === undefined)
    return <input {...common} autocomplete="off" spellcheck={false} onInput={typeIn} />
  return (
    <select {...common} onChange={(event) => onChange(event.currentTarget.value)}>
      <option value="">{isRequired ? 'Choose…' : 'not set'}</option>
      {choices.map((one) => (
        <option key={one} value={one}>
          {visible(one)}
        </option>
      ))}
    </select>
  )
}

/** Queues of the same cluster, to choose one. */
function OtherQueues({ id, target }: { readonly id: string; readonly target: string }) {
  const { answer } = useAnswer('/catalog?type=queues', { query: { limit: 1000 } }, 0).value
  const [cluster] = target.split('/', 1)
  return (
    <datalist id={id}>
      {answer?.queues
        .filter((one) => one.cluster_id === cluster && `${cluster}/${one.name}` !== target)
        .map(({ name }) => (
          <option key={name} value={name} />
        ))}
    </datalist>
  )
}
