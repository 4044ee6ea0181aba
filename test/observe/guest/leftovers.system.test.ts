/** Tests in processes of their own what becomes of the timers that work leaves behind. */
import { execFile } from 'node:child_process'
import { describe, expect, it } from 'vitest'
import { sampleOf } from '../../support/sampled.ts'

const IMPORTS = `
  import { once } from 'node:events'
  import { createServer } from 'node:http'
  import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises'
  import { createNode } from '${new URL('../../../src/index.ts', import.meta.url)}'`

function run(source: string): Promise<{ code: unknown; stdout: string; stderr: string }> {
  const args = ['--expose-gc', '--input-type=module', '--eval', IMPORTS + source]
  return new Promise((resolve) => {
    execFile(process.execPath, args, { timeout: 50_000 }, (error, stdout, stderr) =>
      resolve({ code: error ? error.code : 0, stdout, stderr }),
    )
  })
}

/** A step creates a client whose timer rejects when the program says so. */
const lateRejection = (listens: boolean, when: string) => `
  if (${listens}) process.on('unhandledRejection', ({ message }) => console.log('heard', message))
  const node = await createNode({ port: 0, logLevel: 'ERROR' })
  const [due, fired, second] = [1, 2, 3].map(() => Promise.withResolvers())
  const fire = async () => (due.resolve(), await fired.promise, await sleep(10))
  const createClient = () => void due.promise.then(() => setTimeout(() => {
    fired.resolve()
    Promise.reject(new Error('flush failed'))
  }))
  node.workflow('mail', async (run) => {
    await run.step('send', createClient)
    await run.sleep('pause', 1)
    await run.step('note', async () => '${when}' === 'step' && (await sleep(10), await fire()))
  })
  await node.start()
  await (await node.workflows.start('mail', null)).result()
  if ('${when}' === 'run') await fire()
  await node.stop()
  if ('${when}' === 'stop') await fire()
  console.log('survived')`

describe('a rejection in the timer of a step', { timeout: 120_000 }, () => {
  it.for(sampleOf(['step', 'run', 'stop']))("is the application's after the %s", async (when) => {
    const heard = await run(lateRejection(true, when))
    expect(heard).toEqual({ code: 0, stdout: 'heard flush failed\nsurvived\n', stderr: '' })
    const alone = await run(lateRejection(false, when))
    expect(alone).toEqual({ code: 1, stdout: '', stderr: expect.stringContaining('flush failed') })
  })

  it('ends no process if the work has not had its chance to handle it', async () => {
    const outcome = await run(`
      const node = await createNode({ port: 0, logLevel: 'CRITICAL' })
      const errors = []
      const onError = ({ message }) => errors.push(message)
      const [fetched, began] = [Promise.withResolvers(), Promise.withResolvers()]
      const failsOn = (promise, message) => promise.then(() => Promise.reject(new Error(message)))
      node.workflow('sloppy', (run) => run.step('save', () => void Promise.reject(new Error('in the last turn'))), { onError })
      const worker = node.workflow('waiting', async (run) => {
        const page = failsOn(fetched.promise, 'while suspended')
        await run.sleep('pause', 3_600_000)
        await page
      }, { onError })
      node.workflow('aborted', (run) => run.step('copy', ({ signal }) => {
        began.resolve()
        failsOn(fetched.promise, 'after the abort')
        return once(signal, 'abort')
      }), { onError })
      await node.start()
      await (await node.workflows.start('sloppy', null)).result()
      const waiting = await node.workflows.start('waiting', null)
      const aborted = await node.workflows.start('aborted', null)
      await began.promise
      await aborted.cancel()
      await aborted.result().catch(() => {})
      while ((await waiting.status()).state !== 'suspended') await sleep(20)
      await worker.stop()
      fetched.resolve()
      await sleep(10)
      await node.stop()
      console.log(errors.sort().join())`)
    const stdout = 'after the abort,in the last turn,while suspended\n'
    expect(outcome).toEqual({ code: 0, stdout, stderr: '' })
  })
})

it('a timer keeps no data of its request, call, job or step', { timeout: 120_000 }, async () => {
  const outcome = await run(`
      process.on('uncaughtException', (error) => (console.error(error), process.exit(1)))
      const node = await createNode({ port: 0, logLevel: 'CRITICAL' })
      const data = new Map()
      const nothing = () => {}
      async function leaveTimer(kind, value) {
        if (!data.has(kind)) data.set(kind, new WeakRef(value))
        else return
        await turn()
        await node.call('ping')
        setInterval(nothing, 3_600_000).unref()
      }
      node.register('ping', () => 'pong')
      node.register('price', (call) => leaveTimer('call', call), { withCall: true })
      node.workflow('order', (run, input) => run.step('save', () => leaveTimer('step', input)))
      node.workflow('remind', async (run, input) => {
        await run.step('save', () => leaveTimer('suspended run', input))
        await run.sleep('pause', 3_600_000)
      })
      await node.start()
      await node.declareQueue('mails')
      node.consume('mails', ({ payload }) => leaveTimer('job', payload))
      const server = createServer((request, response) => leaveTimer('request', request).then(() => response.end()))
      await once(server.listen(0, '127.0.0.1'), 'listening')
      // The last use of anything may stay in a variable, so each kind of work is done twice.
      for (let round = 0; round < 2; round++) {
        await fetch('http://127.0.0.1:' + server.address().port, { headers: { connection: 'close' } })
        await node.call('price', { round })
        await (await node.submit('mails', { round })).result()
        await (await node.workflows.start('order', { round })).result()
        await node.workflows.start('remind', { round })
      }
      const kept = () => [...data].filter(([, value]) => value.deref()).map(([kind]) => kind)
      for (let round = 0; round < 100 && (data.size < 5 || kept().length > 0); round++) {
        await sleep(100)
        gc()
      }
      console.log(data.size, kept().join())
      process.exit(0)`)
  expect(outcome).toEqual({ code: 0, stdout: '5 \n', stderr: '' })
})

it('a job fails if its timer throws in a process that survives that', {
  timeout: 120_000,
}, async () => {
  const outcome = await run(`
    process.on('uncaughtException', () => {})
    const node = await createNode({ port: 0, logLevel: 'CRITICAL' })
    await node.start()
    await node.declareQueue('scans', { maxRetries: 0 })
    node.consume('scans', () => new Promise(() => setTimeout(() => { throw new Error('no scanner') })))
    console.log(await (await node.submit('scans', null)).result().catch(({ reason }) => reason))
    await node.stop()`)
  expect(outcome).toEqual({ code: 0, stdout: 'no scanner\n', stderr: '' })
})

it('a step that hangs keeps no patch in place', { timeout: 120_000 }, async () => {
  const outcome = await run(`
    const { emit } = process
    const node = await createNode({ port: 0, logLevel: 'CRITICAL' })
    const options = { timeoutMs: 10, retries: 0, abortGraceMs: 10 }
    node.workflow('stuck', (run) => run.step('hang', () => new Promise(() => {}), options))
    await node.start()
    await (await node.workflows.start('stuck', null)).result().catch(() => {})
    console.log(process.emit === emit)
    await node.stop()
    await turn()
    console.log(process.emit === emit)`)
  expect(outcome).toEqual({ code: 0, stdout: 'false\ntrue\n', stderr: '' })
})
