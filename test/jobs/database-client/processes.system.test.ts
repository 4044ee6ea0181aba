/** The client of `mpreg/postgres` in processes that are frozen, and that end without closing it. */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { isPgBouncerNeeded } from '../../node/storage/pgbouncer.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { TcpProxy } from '../../support/tcp-proxy.ts'
import { checkColdHandlers } from './cold-handlers.ts'
import { newName, useDatabase } from './database.ts'

const ENTRY = JSON.stringify(new URL('../../../src/postgres.ts', import.meta.url))

describe.runIf(isPostgresNeeded)('the database client', () => {
  const database = useDatabase()
  beforeAll(() => database.node.workflow('import', (_, input) => input).ready)

  async function runScript(source: string): Promise<string> {
    const env = { ...process.env, DATABASE_URL: database.url }
    const args = ['--input-type=module', '--eval', source.replace("'mpreg/postgres'", ENTRY)]
    const { stderr, stdout } = await promisify(execFile)(process.execPath, args, { env })
    return stdout + stderr
  }

  it.skipIf(process.platform === 'win32').each(['a URL', 'a pool'])(
    'with %s, works after its connection has died in a frozen process, and holds nothing open',
    async (way) => {
      await using proxy = await TcpProxy.start(database.url)
      const name = newName()
      const args = [
        path.join(import.meta.dirname, 'handler.ts'),
        `${proxy.url}?application_name=${name}`,
        way,
      ]
      const child = spawn(process.execPath, args, { stdio: ['pipe', 'pipe', 'inherit'] })
      onTestFinished(() => void child.kill('SIGKILL'))
      const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
      const sessions = 'FROM pg_stat_activity WHERE application_name = $1'
      const faults: Readonly<Record<string, () => unknown>> = {
        cold() {},
        async terminated() {
          expect(
            await database.sql(`SELECT pg_terminate_backend(pid) ${sessions}`, [name]),
          ).toHaveLength(1)
          await expect.poll(() => database.sql(`SELECT ${sessions}`, [name])).toEqual([])
        },
        reset() {
          proxy.cut()
          proxy.restore()
        },
        forgotten: () => proxy.forget(),
      }
      for (const [fault, inject] of Object.entries(faults)) {
        child.kill('SIGSTOP')
        await inject()
        // The request is already waiting when the process thaws, as on a serverless platform.
        child.stdin.write(`${name}-${fault}\n`)
        await sleep(50)
        child.kill('SIGCONT')
        expect(JSON.parse(String((await lines.next()).value))).toEqual({
          result: `${name}-${fault}`,
          held: [],
        })
      }
      child.stdin.end()
      expect(await once(child, 'close')).toEqual([0, null])
    },
  )

  it('runs the functions of the guide', async () => {
    const guide = readFileSync(new URL('../../../docs/build/nextjs.md', import.meta.url), 'utf8')
    const output = await runScript(`${/```js\n(.*?)```/s.exec(guide)?.[1]}
      for (const attempt of [1, 2]) console.log(await upload({ id: 'guide', file: 'a.csv' }))
      await client.workflows.get('import', 'guide').result()
      console.log(await status({ id: 'guide' }))`)
    expect(output).toBe('guide\nguide\ncompleted\n')
  })

  it('runs the worker of the guide to serverless hosts', async () => {
    const guide = readFileSync(
      new URL('../../../docs/deploy/serverless.md', import.meta.url),
      'utf8',
    )
    const program = /```js\n(.*?)```/s.exec(guide)?.[1]?.replaceAll("'import'", "'alone'")
    const output = await runScript(`${program}
      const id = await upload({ id: 'guide', file: 'a.csv' })
      console.log(JSON.stringify([await work(), await worker.workflows.get('alone', id).result()]))`)
    expect(JSON.parse(output)).toEqual([{ nextDueAt: null }, 5])
  })

  it("puts a run into the application's trace", async () => {
    const output = await runScript(`
      import { context, trace } from '@opentelemetry/api'
      import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
      import { TracerProvider } from '@opentelemetry/sdk-trace'
      import { connect } from 'mpreg/postgres'
      context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
      trace.setGlobalTracerProvider(new TracerProvider())
      const client = await connect(process.env.DATABASE_URL)
      await trace.getTracer('shop').startActiveSpan('request', async (span) => {
        await client.workflows.start('import', 1, { id: 'traced' })
        console.log(span.spanContext().traceId)
      })`)
    expect(await database.sql("SELECT trace FROM mpreg.job WHERE name = 'traced'")).toEqual([
      { trace: output.trim() },
    ])
  })

  it.runIf(isPgBouncerNeeded)('starts 200 runs from cold handlers, with one connection each', () =>
    checkColdHandlers(database, 2),
  )
})
