/**
 * Tries every setting and action. One that does harm is then tried at every place and in every
 * mode.
 */
import { expect, it } from 'vitest'
import { allChanges, changeTitle, tryChange, WRONG } from './trials.ts'

it.each(allChanges().map((change) => [changeTitle(change), change] as const))(
  'names %s whenever it does harm, and claims no failure otherwise',
  { timeout: 600_000 },
  async (_, change) => {
    const results = await tryChange(change)
    expect(results.length).toBeGreaterThan(0)
    expect(results.filter(({ verdict }) => WRONG.includes(verdict))).toEqual([])
  },
)
