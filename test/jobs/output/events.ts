/** Reads the events of an output in a form that is easy to compare. */
import type { Job, OutputEvent } from '../../../src/index.ts'

export const shown = (event: OutputEvent) =>
  event.type === 'chunk' ? event.value : `(${event.type === 'end' ? event.state : event.type})`

export async function collect(events: AsyncIterable<OutputEvent>): Promise<OutputEvent[]> {
  const collected: OutputEvent[] = []
  for await (const event of events) collected.push(event)
  return collected
}

export const next = async (events: AsyncIterator<OutputEvent>) => shown((await events.next()).value)
export const rest = async (events: AsyncIterable<OutputEvent>) => (await collect(events)).map(shown)
export const all = (job: Job, after?: number) => rest(job.output({ after }))
