import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connect } from '../../../src/client-node.ts'
import { createNode, type Node } from '../../../src/node/app/index.ts'
import { freePorts } from '../../../src/tools/testing/free-ports.ts'
import { endLeftovers, mpreg, startMpreg } from '../../support/run-mpreg.ts'

/** A shell command that waits. The tests may not assume that `sleep` is installed. */
const sleep = (ms: number) => `'${process.execPath}' -e 'setTimeout(() => {}, ${ms})'`

let folder: string
let port: number
let node: Node

async function start(): Promise<void> {
  node = await createNode({
    port,
    logLevel: 'CRITICAL',
    coordinationMembers: [`ws://127.0.0.1:${port}`],
    persistenceConfig: { mode: 'sqlite', dataDir: path.join(folder, 'state') },
  })
  await node.start()
}

beforeAll(async () => {
  folder = mkdtempSync(path.join(tmpdir(), 'mpreg-lock-'))
  port = (await freePorts(1))[0] as number
  await start()
})
afterAll(async () => {
  endLeftovers()
  await node.stop()
  rmSync(folder, { recursive: true })
})

it('mpreg lock uses the first node that answers, and lists all nodes if none does', async () => {
  const away = (await freePorts(2)).map((one) => `ws://127.0.0.1:${one}`)
  const here = `ws://127.0.0.1:${port}`
  const words = ['lock', 'hourly', '--', 'sh', '-c', 'echo locked']
  expect(await startMpreg(words, { MPREG_URL: `${away[0]}, ${here}` }).finished).toMatchObject({
    code: 0,
    stdout: 'locked\n',
  })
  const failed = await mpreg(words, { MPREG_URL: away.join(',') })
  expect(failed.code).toBe(1)
  for (const url of away) expect(failed.stderr).toContain(new URL(url).host)
  expect(
    await mpreg([...words.slice(0, 2), '--url', `${here},nonsense`, ...words.slice(2)]),
  ).toMatchObject({
    code: 2,
    stderr: expect.stringContaining("'nonsense' is not the URL of a node"),
  })
})

it('mpreg lock explains why its command cannot be run', async () => {
  const script = path.join(folder, 'clean-up.sh')
  writeFileSync(script, '#!/bin/sh\n', { mode: 0o644 })
  const problems = [
    [script, `it is not executable. Try chmod +x ${script}`],
    [`${script}.txt`, 'the program does not exist'],
  ] as const
  for (const [program, problem] of problems) {
    const failed = await mpreg(['lock', 'startable', '--', program], { MPREG_URL: node.url })
    expect(failed.code).toBe(1)
    expect(failed.stderr).toContain(`${program} cannot be run: ${problem}`)
  }
})

it('mpreg kv prints numbers as they were written', async () => {
  const env = { MPREG_URL: node.url }
  for (const number of ['1.10', '12345678901234567890', '{"price":2.50}']) {
    await mpreg(['kv', 'set', 'exact/n', number], env)
    const digits = number.replace('{"price":2.50}', '2.50')
    for (const words of [
      ['get', 'exact/n'],
      ['list', 'exact/'],
      ['list', 'exact/', '--format', 'json'],
      ['list', 'exact/', '--format', 'compact'],
      ['watch', 'exact/', '--current', '--count', '1'],
    ]) {
      const { stdout } = await mpreg(['kv', ...words], env)
      expect(stdout, words.join(' ')).toMatch(new RegExp(`(?<![\\d.])${digits}(?![\\d.])`))
    }
  }
})

it('long-running commands continue while the node restarts', async () => {
  const end = path.join(folder, 'end')
  const script = `echo begun; until test -e ${end}; do ${sleep(100)}; done; echo done`
  const locked = startMpreg(['lock', 'nightly', '--lease', '60', '--', 'sh', '-c', script], {
    MPREG_URL: `ws://127.0.0.1:${port}`,
  })
  const env = { MPREG_URL: `ws://127.0.0.1:${port}` }
  const watching = startMpreg(['kv', 'watch', 'shop/', '--count', '2'], env)
  const subscribed = startMpreg(['client', 'subscribe', 'news', '--backlog', '60'], env)
  await locked.printed(/begun/)
  // Both commands are known to be connected once they have printed something.
  let limit = 0
  const change = setInterval(() => {
    void node.coordination?.set('shop/limit', ++limit).catch(() => {})
    node.publish('news', limit)
  }, 50)
  await Promise.all([watching.printed(/"value":/), subscribed.printed(/"payload":/)])
  clearInterval(change)
  await node.stop()
  await start()
  await node.coordination?.set('shop/limit', 'after')
  node.publish('news', 'after')
  writeFileSync(end, '')
  expect((await watching.finished).code).toBe(0)
  await subscribed.printed(/"payload":"after"/)
  subscribed.process.kill()
  expect(await locked.finished).toMatchObject({ code: 0, stdout: expect.stringContaining('done') })
  // The command has released the lock.
  await (await node.coordination?.lock('nightly', { timeoutMs: 5_000 }))?.release()
})

describe("mpreg lock ends its command and all of the command's child processes", () => {
  /** A script whose background process prints a line unless it is killed first. */
  const scriptIgnoring = (signal: string) =>
    `(trap '' ${signal}; until ${sleep(60_000)}; do :; done; echo left behind) & echo begun; wait`
  const lock = (name: string, ignored: string) =>
    startMpreg(['lock', name, '--lease', '5', '--', 'sh', '-c', scriptIgnoring(ignored)], {
      MPREG_URL: `ws://127.0.0.1:${port}`,
    })

  it.each(['SIGHUP', 'SIGQUIT'] as const)('when it receives %s', async (signal) => {
    const locked = lock(signal, signal.slice(3))
    await locked.printed(/begun/)
    locked.process.kill(signal)
    expect((await locked.finished).stdout).toBe('begun\n')
    // The next caller gets the lock at once, without waiting for the lease to expire.
    await (await node.coordination?.lock(signal, { timeoutMs: 0 }))?.release()
  })

  it('when the lock is lost, even if the command ignores SIGTERM', async () => {
    const locked = lock('lost', 'TERM')
    await locked.printed(/begun/)
    const client = await connect(node.url)
    const { places } = (await client.call('lock_info', 'lost')) as { places: { holder: string }[] }
    await client.call('lock_release', 'lost', places[0]?.holder)
    await client.close()
    expect(await locked.finished).toMatchObject({ code: 75, stdout: 'begun\n' })
  })
})
