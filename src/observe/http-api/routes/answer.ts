/** Helpers that all routes share. */
import { monitoringAnswers } from '../../../core/wire/index.ts'
import type { MonitorContext } from '../context.ts'
import type { MonitorRoute } from '../route.ts'

/**
 * Wraps fields in the envelope that nearly every response has, with `status` first and `timestamp`
 * last.
 */
export function answer<T extends object>(
  { clock }: Pick<MonitorContext, 'clock'>,
  members: T,
): { status: 'ok'; timestamp: number } & T {
  return { status: 'ok', ...members, timestamp: clock.wall() }
}

/**
 * Defines a GET route that takes no query parameters and whose response schema is defined by the
 * protocol.
 */
export function get(
  path: keyof typeof monitoringAnswers,
  description: string,
  reply: MonitorRoute['reply'],
): MonitorRoute {
  return { method: 'GET', path, description, answer: monitoringAnswers[path], reply }
}
