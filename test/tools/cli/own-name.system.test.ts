import { fileURLToPath } from 'node:url'
import { expect, it, onTestFinished } from 'vitest'
import { startMonitored } from '../../support/monitored-node.ts'
import { collectRows } from '../../support/observed-table.ts'
import { startProgram } from '../../support/run-mpreg.ts'

it('a command is not a change, whichever file has started it', async () => {
  const { node } = await startMonitored({})
  onTestFinished(() => node.stop())
  const rows = collectRows(node)
  const changes: string[] = []
  node.debugWork().onChange(({ summary }) => changes.push(summary))
  const main = fileURLToPath(new URL('../../../src/cli/main.ts', import.meta.url))
  await startProgram(main, ['client', 'call', 'echo', 'hi', '--url', node.url]).finished
  expect(rows('connection')).toMatchObject([{ name: 'mpreg' }])
  expect(changes.join()).not.toContain('started on')
})
