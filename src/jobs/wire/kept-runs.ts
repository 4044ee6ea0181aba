/** What workers know about a run that was kept under another id. */
import { ownerOfJob } from '../../core/wire/browser.ts'

/** The id that a kept run had at first. */
export const RUN_FIRST_ID_HEADER = 'x-mpreg-run-first-id'
/** The rest of an id's 128 characters is left for what makes the new id unique. */
const STEM_CHARACTERS = 98
/** A stem grows up to this length to hold the owner. Shorter digests would risk collisions. */
const OWNER_CHARACTERS_MAX = 110

export function keptIdStem(id: string): string {
  const ownerEnd = ownerOfJob(id) ? id.indexOf('/', id.indexOf('/') + 1) + 1 : 0
  const end = Math.max(STEM_CHARACTERS, ownerEnd <= OWNER_CHARACTERS_MAX ? ownerEnd : 0)
  return `${id.slice(0, end)}~kept-`
}

/**
 * Returns the id by which a run's function knows it. Steps may depend on that id, so it never
 * changes. Any sender can set the header, which therefore counts only if it fits the job's id.
 */
export function firstIdOf(message: {
  readonly messageId: string
  readonly headers: Readonly<Record<string, string>>
}): string {
  const id = message.headers[RUN_FIRST_ID_HEADER]
  return id && message.messageId.startsWith(keptIdStem(id)) ? id : message.messageId
}
