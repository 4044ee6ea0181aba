/** Reads the fields that triggers name from an event. */
import type { OutgoingEvent } from './events.ts'

export type EventContent = Pick<OutgoingEvent, 'data' | 'parsed'>

export function fieldOf({ data, parsed }: EventContent, field: string): unknown {
  return parsed !== undefined && Object.hasOwn(parsed, field) ? parsed[field] : valueAt(data, field)
}

/** Returns undefined unless the field holds a number or a non-empty string. */
export function keyFieldOf(event: EventContent, field: string | undefined): string | undefined {
  const found = field === undefined ? undefined : fieldOf(event, field)
  // A contract with `richValues` sends a bigint as `{ $mpreg: ['bigint', digits] }`.
  const value = valueAt(found, '$mpreg.0') === 'bigint' ? valueAt(found, '$mpreg.1') : found
  const isKey = value !== '' && ['string', 'number', 'bigint'].includes(typeof value)
  return isKey ? String(value) : undefined
}

/**
 * Returns a sentence to append if a field is missing only because its path names the whole event.
 */
export function pathAdvice(event: EventContent, field: string): string {
  const inner = field.replace(/^(?:event\.)?data\./, '')
  return keyFieldOf(event, inner) === undefined
    ? ''
    : `. Paths begin inside the event's data, so write '${inner}'`
}

function valueAt(data: unknown, field: string): unknown {
  const member = (value: unknown, name: string): unknown =>
    typeof value === 'object' && value !== null && Object.hasOwn(value, name)
      ? (value as Record<string, unknown>)[name]
      : undefined
  return member(data, field) ?? field.split('.').reduce(member, data)
}
