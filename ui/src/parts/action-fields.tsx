/** Form fields for the input of an action, generated from its schema. */
import { useId } from 'preact/hooks'
import type { OfferedAction } from '../../../src/core/wire/monitoring/management-actions.ts'
import { useAnswer } from '../data/answer.ts'
import { capitalized, visible } from '../words.ts'

/**
 * A property in JSON Schema format. Anything that these keywords do not describe is treated as
 * text.
 */
interface Member {
  readonly type?: string
  readonly description?: string
  readonly enum?: readonly unknown[]
  readonly anyOf?: readonly { readonly const?: unknown }[]
  readonly minimum?: number
  readonly maximum?: number
  readonly default?: unknown
  /** If set, the value is the name of a resource of this kind in the same cluster. */
  readonly 'x-subject'?: string
  readonly items?: { readonly type?: string }
}

export interface ActionField extends Member {
  readonly name: string
  readonly isRequired: boolean
  /** The allowed values, or undefined if any value is allowed. */
  readonly choices: readonly string[] | undefined
}

/** The values that the user has typed or selected, by field name. */
export type Typed = Readonly<Record<string, string>>

interface Schema {
  readonly properties: Readonly<Record<string, Member>>
  readonly required: readonly string[]
}

export function schemaOf({ input }: OfferedAction): Schema {
  return { properties: {}, required: [], ...(input as Partial<Schema>) }
}

/**
 * Returns the form fields for an action.
 *
 * @param preset The input values that are already fixed and need no field.
 */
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
 * Returns the allowed values of a property. A boolean without a default is offered as a choice,
 * because leaving it unset keeps the node's current value, and a checkbox cannot express that.
 */
function choicesOf(member: Member): readonly unknown[] | undefined {
  if (member.type === 'boolean' && member.default === undefined) return [true, false]
  return member.enum ?? member.anyOf?.map((one) => one.const)
}

/** Converts the form values to the action's input. Empty fields are omitted. */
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

/**
 * Parses a JSON list. Invalid JSON is sent unchanged, so that the node can report what is wrong
 * with it.
 */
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
  /** The resource that the action applies to, as `CLUSTER/NAME`. */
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

/** Suggests the other queues in the same cluster. */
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
