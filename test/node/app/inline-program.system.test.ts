/** Threads inherit the flags of their process, and `--input-type` forbids an entry file. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { startCommand } from '../../support/run-mpreg.ts'

const urlOf = (file: string): string => JSON.stringify(new URL(file, import.meta.url).href)

it.for([[['--input-type=module']], [['--input-type', 'module']]])(
  'starts every kind of thread in a program that is given with %j -e',
  async ([flags = []]) => {
    const dataDir = mkdtempSync(path.join(tmpdir(), 'mpreg-inline-'))
    onTestFinished(() => rmSync(dataDir, { recursive: true }))
    const program = `
      import { createNode } from ${urlOf('../../../src/index.ts')}
      import { createWorkerPool } from ${urlOf('../../../src/node/host/placement/worker-pool.ts')}
      import { openChainFile } from ${urlOf('../../../src/core/storage/chains/chain-file.ts')}
      const dataDir = ${JSON.stringify(dataDir)}
      const persistenceConfig = { mode: 'sqlite', dataDir }
      const node = await createNode({ port: 0, monitoringEnabled: false, logLevel: 'ERROR', persistenceConfig })
      await node.start()
      await node.stop()
      await (await openChainFile({ path: dataDir + '/ledger.db' })).close()
      const pool = createWorkerPool({ threadsMax: 1, queueMax: 1 })
      const fibonacci = { module: new URL(${urlOf('./fixtures/cpu.ts')}), export: 'fibonacci' }
      console.log(await pool.run(fibonacci, [10], new AbortController().signal))
      await pool.close()`

    const { code, stderr, stdout } = await startCommand(
      process.execPath,
      [...flags, '-e', program],
      {},
    ).finished

    expect({ code, stdout }, stderr).toEqual({ code: 0, stdout: expect.stringContaining('55') })
  },
)
