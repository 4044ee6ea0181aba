/**
 * A consensus group of three members on this machine, with a client of its leader. It is
 * implemented for MPREG and for etcd.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { freePorts } from '../src/tools/testing/free-ports.ts'
import { makeFolder, role } from './queue-systems.ts'
import { startRole } from './role.ts'
import type { CoordinationClient, CoordinationLoad } from './roles/coordination-client.ts'
import type { CoordinationMember, CoordinationMemberInput } from './roles/coordination-member.ts'

export interface CoordinationSystem {
  /** The process ids of the members. */
  readonly pids: readonly number[]
  /** Runs the load and returns the number of completed requests per second. */
  rate(load: CoordinationLoad): Promise<number>
  stop(): Promise<void>
}

const MEMBERS = 3

/** @param checkout The folder of the checkout whose sources are run. */
export async function startOurs(checkout: string): Promise<CoordinationSystem> {
  const { folder, remove } = makeFolder()
  const urls = (await freePorts(MEMBERS)).map((port) => `ws://127.0.0.1:${port}`)
  const members = await Promise.all(
    urls.map((url) =>
      startRole<CoordinationMember>(role('coordination-member'), {
        ...{ checkout, url, urls },
        directory: join(folder, new URL(url).port),
      } satisfies CoordinationMemberInput),
    ),
  )
  let leader: string | null = null
  while (leader === null) {
    await sleep(50)
    leader = (await members[0]?.ask('leader', undefined)) ?? null
  }
  const client = await startRole<CoordinationClient>(role('coordination-client'), {
    checkout,
    url: leader,
  })
  return {
    pids: members.map(({ pid }) => pid),
    rate: (load) => client.ask('rate', load),
    async stop() {
      await client.stop()
      await Promise.all(members.map((member) => member.stop()))
      remove()
    },
  }
}

/**
 * Returns undefined if etcd, Go or the Go client library of etcd is not installed (Debian:
 * `etcd-server`, `golang-go`, `golang-etcd-server-dev`).
 */
export async function startEtcd(): Promise<CoordinationSystem | undefined> {
  const { folder, remove } = makeFolder()
  const program = join(folder, 'etcd-client')
  const source = fileURLToPath(new URL('./etcd-client/main.go', import.meta.url))
  const environment = { ...process.env, GO111MODULE: 'off', GOPATH: '/usr/share/gocode' }
  const isBuilt =
    spawnSync('go', ['build', '-o', program, source], { env: environment }).status === 0
  if (!isBuilt || spawnSync('etcd', ['--version']).status !== 0) {
    remove()
    return undefined
  }
  const ports = await freePorts(2 * MEMBERS)
  const places = Array.from({ length: MEMBERS }, (_, at) => ({
    name: `m${at}`,
    forClients: `http://127.0.0.1:${ports[at]}`,
    forMembers: `http://127.0.0.1:${ports[at + MEMBERS]}`,
  }))
  const cluster = places.map(({ forMembers, name }) => `${name}=${forMembers}`).join(',')
  const members = places.map(({ forClients, forMembers, name }) => {
    const client = ['--listen-client-urls', forClients, '--advertise-client-urls', forClients]
    const member = [
      '--listen-peer-urls',
      forMembers,
      '--initial-advertise-peer-urls',
      forMembers,
      '--initial-cluster',
      cluster,
    ]
    const place = ['--name', name, '--data-dir', join(folder, name), '--log-level', 'error']
    return spawn('etcd', [...place, ...client, ...member], { stdio: 'ignore' })
  })
  const client = spawn(program, [places.map(({ forClients }) => forClients).join(',')], {
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  const answers = createInterface(client.stdout)
  const answer = async () => Number((await once(answers, 'line'))[0])
  await answer()
  return {
    pids: members.map(({ pid }) => pid as number),
    rate(load) {
      client.stdin.write(`${JSON.stringify(load)}\n`)
      return answer()
    },
    async stop() {
      await Promise.all([client, ...members].map(end))
      remove()
    },
  }
}

async function end(child: ChildProcess): Promise<void> {
  const gone = once(child, 'exit')
  child.kill()
  await gone
}
