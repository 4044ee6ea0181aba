/** Divides the open work by what it waits for. */
import { OPEN_WORK, WAIT_FOR_TIMER } from '../../../core/wire/index.ts'
import { type Books, linesIn, openIn } from './sheet.ts'
import { type Change, changeOf } from './time.ts'

interface OpenWait {
  readonly reason: string | undefined
  /** How many units are in this wait on average. */
  readonly amount: Change
}

/** Work that sleeps is left out, because nothing holds it up. */
export function openWaitsIn(books: Books): OpenWait[] {
  return linesIn(books, ({ isChild, operation }) => !isChild && operation === OPEN_WORK)
    .filter(({ part }) => part !== WAIT_FOR_TIMER)
    .map(({ part }) => ({
      reason: part,
      amount: changeOf(books, (sheet) => openIn(sheet, (reason) => reason === part)),
    }))
}
