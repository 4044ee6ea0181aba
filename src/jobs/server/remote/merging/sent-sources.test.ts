import { expect, it } from 'vitest'
import { TAGS_HEADER } from '../../../wire/index.ts'
import { withScheduledMs } from '../../front/ticks.ts'
import type { StoredSchedule } from '../../registry/schedules.ts'
import { SentSources } from './sent-sources.ts'

it('does not take a schedule with tags for changed if it is only declared again', () => {
  const sources = (customer: string, nowMs: number) => {
    const options = withScheduledMs(
      { headers: { [TAGS_HEADER]: JSON.stringify({ customer }) } },
      nowMs,
    )
    return { routes: [], schedules: [{ name: 'daily', options } as StoredSchedule] }
  }
  const sent = new SentSources(sources('ada', 1))
  expect(sent.missing(sources('ada', 2))).toBeUndefined()
  expect(sent.missing(sources('bob', 2))).toBeDefined()
})
