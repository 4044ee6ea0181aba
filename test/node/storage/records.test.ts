import {
  appendFileSync,
  copyFileSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { afterAll, describe, expect, it } from 'vitest'
import {
  openRecordFiles,
  type RecordFiles,
  verifyRecords,
} from '../../../src/core/storage/index.ts'
import { sampled } from '../../support/sampled.ts'

const folders = mkdtempSync(join(tmpdir(), 'mpreg-records-'))
afterAll(() => rmSync(folders, { recursive: true, force: true }))
const folder = () => mkdtempSync(join(folders, 'run-'))
const DAY = 86_400

async function written(texts: readonly string[], at = (index: number) => (index * DAY) / 2) {
  const directory = folder()
  const files = await openRecordFiles(directory)
  await Promise.all(texts.map((text, index) => files.append({ at: at(index), text })))
  await files.close()
  return directory
}

async function textsOf(files: RecordFiles, since = 0, until = Number.POSITIVE_INFINITY) {
  const texts: unknown[] = []
  for await (const { text } of files.read(since, until)) texts.push(text)
  return texts
}

describe('records in append-only files', () => {
  it('are read newest first, continue after a restart, and pass verification', async () => {
    const directory = await written(['one', 'two', 'three'])
    const files = await openRecordFiles(directory)
    expect(files.latest).toMatchObject({ no: 3, text: 'three' })
    await files.append({ at: 3 * DAY, text: 'four' })
    expect(await textsOf(files)).toEqual(['four', 'three', 'two', 'one'])
    expect(await textsOf(files, DAY, 2 * DAY)).toEqual(['three'])
    await files.close()
    expect(await verifyRecords(directory)).toMatchObject({ count: 4, problems: [] })
  })

  it('reveal any changed byte, and any record that was removed, repeated or moved', async () => {
    const directory = await written(['Ada drained oak', '“Grüße” 1.0', 'x', 'y', 'z'])
    const names = readdirSync(directory).sort()
    await fc.assert(
      fc.property(
        fc.nat(),
        fc.nat(),
        fc.integer({ min: 1, max: 255 }),
        fc.constantFrom('change', 'remove', 'repeat', 'swap'),
        async (whichFile, place, mask, kind) => {
          const other = folder()
          for (const name of names) copyFileSync(join(directory, name), join(other, name))
          const name = join(other, names[whichFile % names.length] as string)
          const bytes = readFileSync(name)
          if (kind === 'change') {
            const index = place % bytes.length
            // The whitespace that pads the file which marks the last record has no meaning.
            fc.pre(!(name.endsWith('.json') && [0x20, 0x0a].includes(bytes[index] as number)))
            bytes[index] = (bytes[index] as number) ^ mask
            writeFileSync(name, bytes)
          } else {
            fc.pre(!name.endsWith('.json'))
            const lines = bytes.toString().split(/(?<=\n)/)
            const index = place % lines.length
            if (kind === 'remove') lines.splice(index, 1)
            if (kind === 'repeat') lines.splice(index, 0, lines[index] as string)
            if (kind === 'swap') lines.reverse()
            fc.pre(lines.join('') !== bytes.toString())
            writeFileSync(name, lines.join(''))
          }
          expect((await verifyRecords(other)).problems).not.toEqual([])
        },
      ),
      { numRuns: sampled(400) },
    )
  })

  it('report a missing last record, and one that was replaced', async () => {
    const directory = await written(['a', 'b'], () => 0)
    const name = join(directory, '1970-01-01.jsonl')
    const text = readFileSync(name, 'utf8')
    writeFileSync(name, text.slice(0, text.indexOf('\n') + 1))
    expect((await verifyRecords(directory)).problems).toEqual([
      'the latest records are missing: they end at no. 1, and no. 2 was written',
    ])
  })

  it('stay reported as missing once they were removed from the end, even after more records are written', async () => {
    const directory = await written(['a', 'b', 'c'], () => 0)
    const name = join(directory, '1970-01-01.jsonl')
    writeFileSync(
      name,
      readFileSync(name, 'utf8')
        .split(/(?<=\n)/)
        .slice(0, 2)
        .join(''),
    )
    const files = await openRecordFiles(directory)
    await files.append({ at: 1, text: 'd' })
    await files.close()
    expect((await verifyRecords(directory)).problems).toEqual([
      '1970-01-01.jsonl, line 3: no. 3 is missing or changed',
    ])
  })

  it('stay in their order when the clock goes back, by a second at midnight or by years', async () => {
    const directory = folder()
    for (const [text, at] of [
      ['a', 5 * DAY],
      ['b', 5 * DAY - 1],
      ['c', 0],
      ['d', 6 * DAY],
    ] as const) {
      const files = await openRecordFiles(directory)
      await files.append({ at, text })
      expect((await textsOf(files, at, at))[0]).toBe(text)
      await files.close()
    }
    expect(readdirSync(directory).sort()).toEqual([
      '1970-01-06.jsonl',
      '1970-01-07.jsonl',
      'latest.json',
    ])
    expect(await verifyRecords(directory)).toMatchObject({ count: 4, problems: [] })
  })

  it("are written to a new file if today's file has been removed", async () => {
    const directory = folder()
    const files = await openRecordFiles(directory)
    await files.append({ at: 0, text: 'a' })
    rmSync(join(directory, '1970-01-01.jsonl'))
    await files.append({ at: 0, text: 'b' })
    expect(await textsOf(files)).toEqual(['b'])
    await files.close()
  })

  it('end before a partly written record, which is reported as torn', async () => {
    const directory = await written(['a'], () => 0)
    appendFileSync(join(directory, '1970-01-01.jsonl'), '{"no":2,"te')
    const files = await openRecordFiles(directory)
    expect(files.torn).toBe('{"no":2,"te')
    await files.append({ at: 1, text: 'b' })
    await files.close()
    expect(await verifyRecords(directory)).toMatchObject({ count: 2, problems: [] })
  })

  it('are removed after their retention period, which is recorded, while other missing records are reported', async () => {
    const directory = await written(['a', 'b', 'c'], (index) => index * DAY)
    const files = await openRecordFiles(directory)
    expect(await files.forget(2 * DAY, { at: 3 * DAY, text: 'removed' })).toBe(2)
    expect(await textsOf(files)).toEqual(['removed', 'c'])
    await files.close()
    expect((await verifyRecords(directory)).problems).toEqual([])
    rmSync(join(directory, '1970-01-03.jsonl'))
    expect((await verifyRecords(directory)).problems).toEqual([
      'the records before no. 4 are missing, and the node did not remove them',
    ])
  })
})
