/**
 * Reads all chained records of a directory, and finds out whether they are those that were written.
 */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { ChainEnd, ChainedRecord } from './record-chain.ts'
import { unsealed } from './record-chain.ts'
import { dayFiles, END_FILE, linesOf, notedEnd } from './record-files.ts'

/** All that are as they were written, the oldest first, with their lines. */
export async function readRecords(
  directory: string,
): Promise<readonly { readonly record: ChainedRecord; readonly line: string }[]> {
  const lines = await Promise.all(
    (await dayFiles(directory)).map(async (name) => linesOf(await readFile(join(directory, name)))),
  )
  return lines.flat().flatMap((line) => {
    const record = unsealed(line)
    return record === undefined ? [] : { record, line: line.toString() }
  })
}

export interface VerifiedRecords {
  readonly count: number
  readonly first: ChainedRecord | undefined
  readonly last: ChainedRecord | undefined
  /**
   * One sentence each, with file and line; empty: nothing was changed, removed or put elsewhere.
   */
  readonly problems: readonly string[]
}

/** @throws Error with the cause (by way of the promise) if the directory can not be read */
export async function verifyRecords(directory: string): Promise<VerifiedRecords> {
  const problems: string[] = []
  const end = await notedEnd(directory)
  let isEndKnown = false
  let count = 0
  let first: ChainedRecord | undefined
  let last: ChainedRecord | undefined
  let removedUntil = 0
  for (const name of await dayFiles(directory)) {
    for (const [index, line] of linesOf(await readFile(join(directory, name))).entries()) {
      const place = `${name}, line ${index + 1}`
      const record = unsealed(line)
      if (record === undefined) {
        problems.push(`${place}: this record was changed`)
        continue
      }
      const problem = last && breakBetween(last, record)
      if (problem !== undefined) problems.push(`${place}: ${problem}`)
      isEndKnown ||= record.no === end?.no && record.hash === end.hash
      first ??= record
      last = record
      count++
      if (typeof record.removed_until === 'number') removedUntil = record.removed_until
    }
  }
  if (first !== undefined && first.no > 1 && first.no !== removedUntil + 1) {
    problems.unshift(
      `the records before no. ${first.no} are missing, and the node did not remove them`,
    )
  }
  const problem = endProblem(end, last, isEndKnown || problems.length > 0)
  if (problem !== undefined) problems.push(problem)
  return { count, first, last, problems }
}

/**
 * @param end as the node has noted it.
 * @param isExplained whether that record was found, or a problem before it is reported
 */
function endProblem(
  end: ChainEnd | undefined,
  last: ChainedRecord | undefined,
  isExplained: boolean,
): string | undefined {
  if (end === undefined)
    return last === undefined
      ? undefined
      : `${END_FILE} is missing or was changed: whether records are missing at the end is not known`
  if (end.no > (last?.no ?? 0))
    return `the latest records are missing: they end at no. ${last?.no ?? 0}, and no. ${end.no} was written`
  return isExplained
    ? undefined
    : `no. ${end.no} is another record than the one that was written, or ${END_FILE} was changed`
}

function breakBetween(before: ChainedRecord, record: ChainedRecord): string | undefined {
  if (record.no === before.no + 1) {
    return record.after === before.hash
      ? undefined
      : `no. ${record.no} does not follow the record before it: one of them was replaced`
  }
  if (record.no <= before.no)
    return `no. ${record.no} stands after no. ${before.no}: records were repeated or put in another order`
  const missing = record.no - before.no - 1
  return `${missing === 1 ? `no. ${before.no + 1} is` : `nos. ${before.no + 1} to ${record.no - 1} are`} missing or changed`
}
