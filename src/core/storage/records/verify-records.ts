/** Reads all chained records in a directory, and verifies that they have not been tampered with. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { ChainEnd, ChainedRecord } from './record-chain.ts'
import { unsealed } from './record-chain.ts'
import { dayFiles, END_FILE, linesOf, notedEnd } from './record-files.ts'

/** Returns all intact records with their lines, oldest first. */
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
   * One sentence per problem, with its file and line. The list is empty if nothing was changed,
   * removed or reordered.
   */
  readonly problems: readonly string[]
}

/** Verifies the whole chain. Rejects with the underlying error if the directory cannot be read. */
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
 * Describes any mismatch between the last record found and the end file.
 * @param end The end of the chain according to the end file.
 * @param isExplained Whether the record named by `end` was found, or an earlier problem has already
 *   been reported.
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
    : `no. ${end.no} is not the record that was written, or ${END_FILE} was changed`
}

function breakBetween(before: ChainedRecord, record: ChainedRecord): string | undefined {
  if (record.no === before.no + 1) {
    return record.after === before.hash
      ? undefined
      : `no. ${record.no} does not follow the record before it: one of them was replaced`
  }
  if (record.no <= before.no)
    return `no. ${record.no} comes after no. ${before.no}: records were repeated or reordered`
  const missing = record.no - before.no - 1
  return `${missing === 1 ? `no. ${before.no + 1} is` : `nos. ${before.no + 1} to ${record.no - 1} are`} missing or changed`
}
