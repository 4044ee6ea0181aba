/** The checks that the sample and the long test of generated programs share. */
import { expect } from 'vitest'
import { deployEdit } from './deploys.ts'
import { SAFE_EDITS } from './edits.ts'

/** Resolves with the numbers of harmful and of safe edits among these seeds. */
export async function checkEdits(first: number, count: number) {
  const counts = { harmful: 0, safe: 0 }
  for (let seed = first; seed < first + count; seed++) {
    const deployed = await deployEdit(seed)
    if (deployed === undefined) continue
    const { check, description, edit, harms, novelties } = deployed
    if (harms.has('fails at once') || harms.has('repeats')) {
      expect(check.isSafe, description).toBe(false)
      counts.harmful++
    } else if (SAFE_EDITS.some((kind) => kind === edit.kind)) {
      expect([...check.groups, ...harms], description).toEqual([])
      counts.safe++
    } else if (edit.kind === 'insert' || edit.kind === 'remove') {
      // Such an edit is safe, unless it keeps a run from its cleanup. A removal can also change the
      // winner of a race, and so lead open runs to a step or an error that no run has come to.
      const fair = ['skips-cleanup']
      if (edit.kind === 'remove' && novelties.has('step')) fair.push('repeats')
      if (edit.kind === 'remove' && novelties.has('error')) fair.push('throws')
      const others = check.groups.filter((one) => !one.isWarning && !fair.includes(one.kind))
      expect(others, description).toEqual([])
      counts.safe += Number(check.isSafe)
    }
  }
  return counts
}
