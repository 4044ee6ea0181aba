/**
 * The workflow of the exported runs in this folder. Release 0.8.0 has stored them without
 * `defaults`, and `late-cancel.json` with `'0.6'`.
 */
import type { RestoredError, RunContext } from '../../../../src/index.ts'

const decline = () => Promise.reject(Object.assign(new Error('declined'), { code: 42 }))

/** @param ran It gets the name of each step whose work runs. */
export function trip(ran: string[], beforeReturn?: () => unknown) {
  return async (run: RunContext, how: 'waits' | 'leaves' | 'returns') => {
    const step = (name: string) => run.step(name, () => void ran.push(name))
    try {
      await step('book')
      const code = await run
        .step('pay', decline, { retries: 0 })
        .catch((error: Error) => (error.cause as RestoredError).code)
      if (how === 'leaves') {
        void run.job('mail', 'mails', null)
        await Promise.race([run.sleep('week', 7 * 86_400_000), run.sleep('nap', 500)])
      }
      const answer = how === 'waits' ? await run.waitFor('unlisted') : null
      await beforeReturn?.()
      return [code, answer]
    } catch (error) {
      await step('undo')
      throw error
    }
  }
}
