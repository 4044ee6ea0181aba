/** The fields of a filter that the nodes apply. Their values are stored in the URL. */
import { useLayoutEffect, useRef } from 'preact/hooks'
import { go, link, parameter } from '../address.ts'

interface FieldProps {
  /** The name of the parameter in the URL. */
  readonly name: string
  readonly label: string
}

interface TextProps extends FieldProps {
  readonly hint?: string
  readonly isWide?: boolean
}

/** It applies its text only on Enter or on leaving, because each change asks all nodes. */
export function QueryField({ hint, isWide, label, name }: TextProps) {
  const value = parameter(name) ?? ''
  const input = useRef<HTMLInputElement>(null)
  // A controlled field would lose what the user is typing whenever an answer arrives.
  useLayoutEffect(() => {
    if (input.current !== null) input.current.value = value
  }, [value])
  return (
    <label class={isWide ? 'wide' : undefined}>
      {label}
      <input
        ref={input}
        type="search"
        placeholder={hint}
        spellcheck={false}
        onChange={({ currentTarget }) => apply(name, currentTarget.value)}
        // The button that clears a search field fires no change event.
        onInput={({ currentTarget }) => currentTarget.value === '' && apply(name, '')}
      />
    </label>
  )
}

interface ChoiceProps extends FieldProps {
  /** The titles by value. */
  readonly titles: Readonly<Record<string, string>>
}

export function QueryChoice({ label, name, titles }: ChoiceProps) {
  const value = parameter(name) ?? ''
  const all = Object.hasOwn(titles, value) ? titles : { ...titles, [value]: value }
  return (
    <label>
      {label}
      <select value={value} onChange={({ currentTarget }) => apply(name, currentTarget.value)}>
        {Object.entries(all).map(([one, title]) => (
          <option key={one} value={one}>
            {title}
          </option>
        ))}
      </select>
    </label>
  )
}

/** A comma separates values only if a space follows, because a name may contain a comma. */
export function parameterList(name: string): string[] {
  return parameter(name)?.split(/, +/).filter(Boolean) ?? []
}

function apply(name: string, value: string): void {
  go(link(null, { [name]: value.trim() }), true)
}
