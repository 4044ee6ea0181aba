/**
 * A reader of a job's parts asks for pages until it gets an empty one. A store for which that costs
 * a round trip notes here which of its pages were the last. A copy of a page loses this mark, so
 * its reader asks for one more page.
 */
import type { JobPart } from './job-table.ts'

export const lastPages = new WeakSet<readonly JobPart[]>()
