/** A file that is not the whole export of a run gets an error that says so. */
import { mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { createSeededRandom } from '../../../src/core/base/index.ts'
import { exportText } from '../../../src/jobs/replay/index.ts'
import { exportRun, RunExportError, replay } from '../../../src/testing.ts'
import { order, ordersOn } from './orders.ts'

async function exported() {
  const { node } = await ordersOn(order, ['completed'])
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-export-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const file = join(folder, 'run.json')
  const replayFile = () => replay(file, (idle) => idle.workflow('order', order))
  const replayText = (content: string | Uint8Array) => {
    writeFileSync(file, content)
    return replayFile()
  }
  return { file, replayFile, replayText, run: await exportRun(node, 'order', 'completed') }
}

it('replays a file as Windows saves it, and one from which a secret was removed', async () => {
  const { replayText, run } = await exported()
  const text = exportText(run)
  const utf16 = Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le')
  for (const content of [text, utf16, text.replace('ada', 'removed')])
    expect((await replayText(content)).ending).toContain('as the run did')
})

it('says what is wrong with a missing, foreign, newer, cut or oversized file', async () => {
  const { file, replayFile, replayText, run } = await exported()
  await expect(replayFile()).rejects.toThrow(/does not exist/)
  const cases: [unknown, RegExp][] = [
    [{ events: [] }, /is not the export of a run/],
    [null, /is not the export of a run/],
    [{ ...run, version: 2 }, /version 2 .* upgrade mpreg/],
    [{ ...run, records: run.records.slice(2) }, /records\[0\] began after .* missing/],
    [{ ...run, signals: [] }, /has used signal 0, which is missing/],
    [{ ...run, input: undefined }, /has not kept its input/],
  ]
  for (const [value, message] of cases)
    await expect(replayText(JSON.stringify(value))).rejects.toThrow(message)
  await expect(replayText('')).rejects.toThrow(/is not the export of a run/)
  await expect(replayText(exportText(run).slice(0, -40))).rejects.toThrow(/cut off or damaged/)
  truncateSync(file, 100 * 1024 * 1024)
  await expect(replayFile()).rejects.toThrow(/has 104857600 bytes, and the limit is/)
})

it('refuses or replays an export with any member damaged, and never blames the code', async () => {
  const { replayText, run } = await exported()
  const random = createSeededRandom(1, () => 0)
  const values = [null, -1, 1.5, 99, 'text', [], {}, true, undefined]
  let refusals = 0
  for (let round = 0; round < 300; round++) {
    const copy = structuredClone(run)
    const owner = random.pick([copy, ...copy.records, ...copy.signals]) as object
    const name = random.pick(Object.keys(owner).filter((key) => key !== 'workflow')) as string
    Object.assign(owner, { [name]: random.pick(values) })
    const outcome = await replayText(JSON.stringify(copy)).catch((error: unknown) => error)
    if (outcome instanceof Error) expect(outcome, name).toBeInstanceOf(RunExportError)
    else expect(JSON.stringify(outcome), name).not.toContain('TypeError')
    refusals += Number(outcome instanceof Error)
  }
  expect(refusals).toBeGreaterThan(100)
})
