/** What the routes have in common. */
import { monitoringAnswers } from '../../wire/index.ts'
import type { MonitorContext } from '../context.ts'
import type { MonitorRoute } from '../route.ts'

/** The frame of nearly every answer: `status` first, `timestamp` last. */
export function answer<T extends object>(
  { clock }: Pick<MonitorContext, 'clock'>,
  members: T,
): { status: 'ok'; timestamp: number } & T {
  return { status: 'ok', ...members, timestamp: clock.wall() }
}

/**
 * A path that is asked for without parameters in the query, and whose answer the protocol
 * describes.
 */
export function get(
  path: keyof typeof monitoringAnswers,
  description: string,
  reply: MonitorRoute['reply'],
): MonitorRoute {
  return { method: 'GET', path, description, answer: monitoringAnswers[path], reply }
}
