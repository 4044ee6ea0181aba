/**
 * Tests what an application that knows nothing of MPREG sees. It queries the resolver of its host,
 * `unbound`, which in turn queries a gateway.
 */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, it, onTestFinished } from 'vitest'
import { waitUntil } from '../../../src/testing.ts'

const NAMESPACE = `mpreg-dns-${process.pid}`
const inside = (...command: readonly string[]) => ['netns', 'exec', NAMESPACE, ...command]

/** The configuration shown in docs/advanced/discovery.md. */
const UNBOUND = `
server:
  interface: 127.0.0.1
  do-daemonize: no
  username: ""
  chroot: ""
  pidfile: ""
  use-syslog: no
  do-not-query-localhost: no
  local-zone: "mpreg." nodefault
  domain-insecure: "mpreg."
stub-zone:
  name: "mpreg."
  stub-addr: 127.0.0.1@5300
`

function canRun(): boolean {
  try {
    execFileSync('unbound', ['-V'], { stdio: 'ignore' })
    execFileSync('ip', ['netns', 'add', NAMESPACE], { stdio: 'ignore' })
    return true
  } catch {
    return false
  }
}

const isPossible = canRun()

it.skipIf(!isPossible)(
  'getent follows a service that moves because its node is drained or goes down',
  async () => {
    const folder = mkdtempSync(join(tmpdir(), 'mpreg-unbound-'))
    const running: ChildProcess[] = []
    onTestFinished(async () => {
      for (const child of running) child.kill('SIGKILL')
      execFileSync('ip', ['netns', 'delete', NAMESPACE])
      rmSync(folder, { recursive: true })
      rmSync(`/etc/netns/${NAMESPACE}`, { recursive: true, force: true })
    })
    // `ip netns exec` substitutes this file for /etc/resolv.conf, only for the process that it
    // runs.
    mkdirSync(`/etc/netns/${NAMESPACE}`, { recursive: true })
    writeFileSync(
      `/etc/netns/${NAMESPACE}/resolv.conf`,
      'nameserver 127.0.0.1\noptions timeout:1 attempts:1\n',
    )
    writeFileSync(join(folder, 'unbound.conf'), UNBOUND)
    execFileSync('ip', inside('ip', 'link', 'set', 'lo', 'up'))

    const start = (
      command: readonly string[],
      stdio: ('ignore' | 'inherit' | 'ipc')[],
    ): ChildProcess => {
      const child = spawn('ip', inside(...command), { stdio })
      running.push(child)
      return child
    }
    const startNode = async (host: string, peer?: string): Promise<ChildProcess> => {
      const file = fileURLToPath(new URL('./moving-node.ts', import.meta.url))
      const node = start(
        [process.execPath, file, host, ...(peer === undefined ? [] : [peer])],
        ['ignore', 'inherit', 'inherit', 'ipc'],
      )
      expect(await once(node, 'message')).toEqual(['ready', undefined])
      return node
    }
    const resolved = (): string => {
      try {
        return execFileSync('ip', inside('getent', 'hosts', 'web.shop.mpreg')).toString()
      } catch {
        return ''
      }
    }
    const isAt = (address: string) =>
      waitUntil(`it is found at ${address}`, () => {
        const found = new Set(resolved().match(/^[\d.]+/gm))
        return found.size === 1 && found.has(address)
      })

    await startNode('127.0.0.1')
    start(['unbound', '-c', join(folder, 'unbound.conf')], ['ignore', 'inherit', 'inherit'])
    const gateway = 'ws://127.0.0.1:7400'
    const [first, second, third] = [
      await startNode('127.0.0.2', gateway),
      await startNode('127.0.0.3', gateway),
      await startNode('127.0.0.4', gateway),
    ]
    first.send('serve')
    await isAt('127.0.0.2')
    second.send('serve')
    first.send('drain')
    await isAt('127.0.0.3')
    third.send('serve')
    second.kill('SIGKILL')
    await isAt('127.0.0.4')
  },
)
