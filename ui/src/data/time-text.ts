/** Formats the times in sentences about evidence, without subscribing the page to the clock. */
import { clock } from '../words.ts'
import { now } from './fabric.ts'

export function timeText(at: number): string {
  return clock(at, now.peek(), true)
}
