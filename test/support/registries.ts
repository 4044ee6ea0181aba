/**
 * A common test interface for the registries in which nodes are listed. Real servers are used where
 * this machine has them.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer as createHttpServer } from 'node:http'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { SourceConfig } from '../../src/federation/autodiscovery/index.ts'
import { resolveDns } from '../../src/federation/dns/index.ts'
import { waitUntil } from '../../src/testing.ts'
import { type FakeConsul, startFakeConsul } from './fake-consul.ts'
import { type FakeKubernetes, startFakeKubernetes } from './fake-kubernetes.ts'

export interface Registry {
  readonly config: SourceConfig
  /** Makes the registry list exactly these ports of 127.0.0.1. */
  list(ports: readonly number[]): Promise<void> | void
  /**
   * Makes the registry return invalid responses from now on. This method is absent if the registry
   * cannot do that.
   */
  speakNonsense?(): void
  stop(): Promise<void>
  /** Restarts the registry after `stop`, with the nodes that it listed before. */
  start(): Promise<void>
  close(): Promise<void>
}

async function freePort(): Promise<number> {
  const server = createServer()
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const { port } = server.address() as AddressInfo
  await new Promise((resolve) => server.close(resolve))
  return port
}

const url = (port: number) => `ws://127.0.0.1:${port}`
const clusterList = (ports: readonly number[]) => ({
  clusters: ports.map((port) => ({
    cluster_id: `cluster-${port}`,
    server_url: url(port),
    bridge_url: url(port),
  })),
})
const OFTEN = { discoveryInterval: 0.1 } as const

export async function fileRegistry(): Promise<Registry> {
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-clusters-'))
  const file = join(folder, 'clusters.json')
  let ports: readonly number[] = []
  const write = () => writeFileSync(file, JSON.stringify(clusterList(ports)))
  return {
    config: { protocol: 'static_config', configPath: file, ...OFTEN },
    list(given) {
      ports = given
      write()
    },
    speakNonsense: () => writeFileSync(file, '<html>'),
    // A file has no server to stop, so overwrite it with bytes that are not valid text.
    stop: async () => writeFileSync(file, Buffer.from([0xff, 0xfe, 0x00])),
    start: async () => write(),
    close: async () => rmSync(folder, { recursive: true }),
  }
}

export async function httpRegistry(): Promise<Registry> {
  const port = await freePort()
  let body = ''
  let server = createHttpServer()
  const start = async () => {
    server = createHttpServer((_request, response) => response.end(body))
    await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve))
  }
  const stop = async () => {
    server.closeAllConnections()
    await new Promise((resolve) => server.close(resolve))
  }
  await start()
  return {
    config: {
      protocol: 'http_endpoint',
      discoveryUrl: `http://127.0.0.1:${port}/clusters`,
      ...OFTEN,
    },
    list(ports) {
      body = JSON.stringify(clusterList(ports))
    },
    speakNonsense() {
      body = '<html>'
    },
    ...{ start, stop, close: stop },
  }
}

/** Debian installs servers in folders that are only on the search path of administrators. */
const PATH = `${process.env.PATH}:/usr/sbin:/sbin`

/**
 * Returns whether the tests of a registry are skipped because its server is not installed. They are
 * never skipped in CI, which installs the servers.
 */
export function isSkipped(open: (more?: never) => Promise<Registry>): boolean {
  const command = open === dnsRegistry ? 'dnsmasq' : open === etcdRegistry ? 'etcd' : undefined
  if (command === undefined || process.env.CI !== undefined) return false
  const isMissing = !PATH.split(':').some((folder) => existsSync(join(folder, command)))
  if (isMissing) console.warn(`Tests with ${command} are skipped: .ci/run names its package`)
  return isMissing
}

/** Runs a locally installed server, and kills it on `stop`. */
function runner(
  command: string,
  argumentsNow: () => readonly string[],
  isReady: () => Promise<boolean>,
) {
  let child: ChildProcess | undefined
  return {
    async start() {
      const started = spawn(command, argumentsNow(), {
        stdio: 'ignore',
        env: { ...process.env, PATH },
      })
      child = started
      started.on('error', () => {})
      await waitUntil(`${command} answers`, () => {
        if (started.pid === undefined || started.exitCode !== null)
          throw new Error(`${command} does not run: is it installed? See .ci/run`)
        return isReady()
      })
    },
    async stop() {
      const running = child
      child = undefined
      if (running === undefined || running.exitCode !== null) return
      const ended = new Promise((resolve) => running.once('exit', resolve))
      running.kill('SIGKILL')
      await ended
    },
  }
}

/**
 * Starts a registry backed by `dnsmasq`. It reads its records only at start-up, so each change
 * restarts it.
 */
export async function dnsRegistry(more: Partial<SourceConfig> = {}): Promise<Registry> {
  const port = await freePort()
  let ports: readonly number[] = []
  const records = () =>
    ports.map((target) => `--srv-host=_mpreg._tcp.shop.test,127-0-0-1.shop.test,${target},10,5`)
  const fixed = [
    '--keep-in-foreground',
    '--conf-file=/dev/null',
    '--no-resolv',
    '--no-hosts',
    '--bind-interfaces',
    '--pid-file=',
  ]
  const where = [
    `--port=${port}`,
    '--listen-address=127.0.0.1',
    '--local=/shop.test/',
    '--address=/127-0-0-1.shop.test/127.0.0.1',
    // An SRV record without a target means that the service does not exist.
    '--srv-host=_none._tcp.shop.test',
  ]
  const server = runner(
    'dnsmasq',
    () => [...fixed, ...where, ...records()],
    () =>
      resolveDns('127-0-0-1.shop.test', 'A', { host: '127.0.0.1', port, timeoutMs: 500 }).then(
        () => true,
        () => false,
      ),
  )
  await server.start()
  return {
    config: {
      protocol: 'dns_srv',
      domain: 'shop.test',
      resolverHost: '127.0.0.1',
      resolverPort: port,
      ...OFTEN,
      ...more,
    },
    async list(given) {
      ports = given
      await server.stop()
      await server.start()
    },
    ...{ start: server.start, stop: server.stop, close: server.stop },
  }
}

/** The maximum number of operations that etcd accepts in one transaction. */
const OPERATIONS_MAX = 128

/** Starts an etcd server with a single member. */
export async function etcdRegistry(): Promise<
  Registry & {
    put(name: string, value: string): Promise<void>
    /** Enables authentication. Afterwards, only the user `root` with this password has access. */
    secure(password: string): Promise<void>
  }
> {
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-etcd-'))
  const [clients, peers] = [await freePort(), await freePort()]
  const endpoint = `http://127.0.0.1:${clients}`
  const urls = (name: string, at: number) => [`--${name}=http://127.0.0.1:${at}`]
  const server = runner(
    'etcd',
    () => [
      ...[
        `--data-dir=${folder}`,
        '--logger=zap',
        '--log-level=error',
        `--initial-cluster=default=http://127.0.0.1:${peers}`,
      ],
      ...[...urls('listen-client-urls', clients), ...urls('advertise-client-urls', clients)],
      ...[...urls('listen-peer-urls', peers), ...urls('initial-advertise-peer-urls', peers)],
    ],
    async () => (await fetch(`${endpoint}/health`).catch(() => undefined))?.ok === true,
  )
  const post = async (path: string, body: object) => {
    const response = await fetch(`${endpoint}/v3/${path}`, {
      method: 'POST',
      body: JSON.stringify(body),
    })
    if (!response.ok) throw new Error(await response.text())
    return (await response.json()) as { kvs?: { value: string }[] }
  }
  const ask = (path: string, body: object) => post(`kv/${path}`, body)
  const base64 = (text: string) => Buffer.from(text).toString('base64')
  const prefix = '/mpreg/fabric/clusters/'
  const range = { key: base64(prefix), range_end: base64('/mpreg/fabric/clusters0') }
  await server.start()
  return {
    config: { protocol: 'etcd', host: '127.0.0.1', port: clients, ...OFTEN },
    async list(ports) {
      await ask('deleterange', range)
      const puts = clusterList(ports).clusters.map((cluster) => ({
        requestPut: {
          key: base64(prefix + cluster.cluster_id),
          value: base64(JSON.stringify(cluster)),
        },
      }))
      for (let at = 0; at < puts.length; at += OPERATIONS_MAX)
        await ask('txn', { success: puts.slice(at, at + OPERATIONS_MAX) })
    },
    async put(name, value) {
      await ask('put', { key: base64(prefix + name), value: base64(value) })
    },
    async secure(password) {
      await post('auth/user/add', { name: 'root', password })
      await post('auth/role/add', { name: 'root' })
      await post('auth/user/grant', { user: 'root', role: 'root' })
      await post('auth/enable', {})
    },
    ...{ start: server.start, stop: server.stop },
    async close() {
      await server.stop()
      rmSync(folder, { recursive: true, force: true })
    },
  }
}

export async function consulRegistry(): Promise<Registry & { readonly consul: () => FakeConsul }> {
  let consul = await startFakeConsul()
  const port = Number(new URL(consul.url).port)
  let ports: readonly number[] = []
  const list = (given: readonly number[]) => {
    for (const old of ports) if (!given.includes(old)) consul.remove(`cluster-${old}`)
    for (const one of given) {
      if (!consul.services.has(`cluster-${one}`))
        consul.put({
          ID: `cluster-${one}`,
          Name: 'mpreg-federation',
          Address: '127.0.0.1',
          Port: one,
        })
    }
    ports = given
  }
  return {
    config: { protocol: 'consul', host: '127.0.0.1', port, ...OFTEN },
    list,
    consul: () => consul,
    speakNonsense() {
      consul.nonsense = '{"a":1}'
      consul.resetIndex()
    },
    stop: () => consul.close(),
    async start() {
      consul = await startFakeConsul(port)
      list(ports)
    },
    close: () => consul.close(),
  }
}

export async function kubernetesRegistry(): Promise<
  Registry & { readonly kubernetes: () => FakeKubernetes }
> {
  let kubernetes = await startFakeKubernetes()
  const port = Number(new URL(kubernetes.url).port)
  let ports: readonly number[] = []
  const list = (given: readonly number[]) => {
    for (const old of ports) if (!given.includes(old)) kubernetes.remove(`mpreg-${old}`)
    for (const one of given)
      if (!ports.includes(one)) kubernetes.put(`mpreg-${one}`, [{ addresses: ['127.0.0.1'] }], one)
    ports = given
  }
  return {
    config: { protocol: 'kubernetes', host: `http://127.0.0.1:${port}`, ...OFTEN },
    list,
    kubernetes: () => kubernetes,
    speakNonsense() {
      kubernetes.nonsense = '<html>'
      kubernetes.forget()
    },
    stop: () => kubernetes.close(),
    async start() {
      kubernetes = await startFakeKubernetes(2, port)
      const all = ports
      ports = []
      list(all)
    },
    close: () => kubernetes.close(),
  }
}
