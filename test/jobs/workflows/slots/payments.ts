/** A workflow whose children lose an update if they overlap in their parent's slot. */
import type { RunContext } from '../../../../src/index.ts'

export const ACCOUNT = { fairKey: 'north' }
export const ONE_AT_A_TIME = { maxOpenPerKey: 1 }

/**
 * Returns the function of the workflow `account`. Its input is a list of amounts. For each, a child
 * reads a balance of 100, waits, and writes the new balance. The result is the last balance.
 */
export function payments(wait: (run: RunContext) => unknown) {
  let balance = 100
  return async (run: RunContext, input: number | number[]) => {
    if (Array.isArray(input)) {
      await Promise.all(input.map((one) => run.child(`pay-${one}`, 'account', one, ACCOUNT)))
      return run.step('read', () => balance)
    }
    const before = await run.step('read', () => balance)
    await wait(run)
    return run.step('write', () => (balance = before - input))
  }
}

/** Waits for a signal that never comes, and then goes on. */
export const waitForVeto = (timeoutMs: number) => (run: RunContext) =>
  run.race({
    veto: (run) => run.waitFor('veto'),
    none: (run) => run.sleep('time', timeoutMs),
  })
