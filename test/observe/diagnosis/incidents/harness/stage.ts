/** The running processes of one scenario, and what their users have seen. */
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { createPortAllocator } from '../../../../../src/core/transport/index.ts'
import type { FabricHealth, Problem } from '../../../../../src/core/wire/index.ts'
import type { SettingsInput } from '../../../../../src/node/app/index.ts'
import { startDatabase } from './database.ts'
import { type Assignment, type ChildMessage, FAULT_BEGINS } from './messages.ts'
import { Samples } from './samples.ts'
import type { Change, Deployment, Scenario } from './scenario.ts'

interface ProblemsAnswer {
  readonly health: FabricHealth
  readonly problems: readonly Problem[]
}

const HOST = '127.0.0.1'
const SOURCES = new URL('../../../../../scripts/load-sources.mjs', import.meta.url).href
const CHILD = new URL('./child.ts', import.meta.url).href
const COMMANDS = join(import.meta.dirname, '../../../../../bin')
const COMMAND_LINE = join(import.meta.dirname, '../../../../../src/cli/main.ts')
const START_MS = 180_000
const STOP_MS = 60_000
const ANSWER_MS = 5_000
const RESTART_MS = 1_000
/**
 * The time for a node's functions and queues to become known, and for a group to elect a leader.
 */
const SETTLE_MS = 5_000
/** The end of a child's output is kept, to explain a crash. */
const OUTPUT_CHARACTERS_MAX = 1_500

const allocator = createPortAllocator()
const folders = new Set<string>()
process.once('exit', () => {
  for (const folder of folders) rmSync(folder, { recursive: true, force: true, maxRetries: 3 })
})

/** Stages start one at a time, so that their starts do not starve the fabrics that are running. */
let lastStart: Promise<unknown> = Promise.resolve()

export class Stage implements Deployment {
  readonly samples = new Samples()
  readonly #scenario: Scenario
  readonly #folder = mkdtempSync(join(tmpdir(), 'mpreg-incident-'))
  readonly #ports = new Map<string, { readonly port: number; readonly monitoringPort: number }>()
  /** A process is removed before it is stopped on purpose, so any exit of these is a crash. */
  readonly #running = new Map<string, ChildProcess>()
  /** All nodes and programs that have not exited, including those that are stopping. */
  readonly #alive = new Set<ChildProcess>()
  /** The key that signs the tokens of operators, if the stage admits any. */
  readonly #keyFile: string | undefined
  #database: ChildProcess | undefined
  #databaseUrl = ''
  #httpPort = 0
  #isFaulty = false
  #isClosed = false
  #failure: Error | undefined

  constructor(scenario: Scenario, { admitsOperators = false } = {}) {
    this.#scenario = scenario
    folders.add(this.#folder)
    if (!admitsOperators) return
    this.#keyFile = join(this.#folder, 'token.key')
    writeFileSync(this.#keyFile, randomBytes(32).toString('hex'), { mode: 0o600 })
  }

  /** Starts the nodes, waits until they form a fabric, and starts the programs. */
  open(): Promise<void> {
    const started = lastStart.then(() => this.#startAll())
    lastStart = started.catch(() => {})
    return started
  }

  /** Tells all processes that the fault begins. */
  beginFault(): void {
    this.#isFaulty = true
    for (const child of this.#running.values()) child.send(FAULT_BEGINS, () => {})
  }

  async deploy(names: readonly string[], change: Change): Promise<void> {
    for (const name of names) {
      await this.stop(name)
      await this.start(name, change)
    }
  }

  async start(name: string, change: Change): Promise<void> {
    await this.#start(name, change)
    await sleep(SETTLE_MS)
  }

  /** Runs the command that a problem suggests against this fabric, and returns its output. */
  follow(command: string): Promise<string> {
    if (!command.startsWith('mpreg ')) return Promise.resolve('')
    const env = {
      ...process.env,
      PATH: [COMMANDS, dirname(process.execPath), process.env.PATH].join(delimiter),
      MPREG_URL: this.#url(this.#asked),
      MPREG_MONITORING_URL: this.#monitoringUrl,
    }
    return new Promise((resolve) => {
      execFile('sh', ['-c', command], { env, timeout: STOP_MS }, (_error, output, errors) =>
        resolve(output + errors),
      )
    })
  }

  /** Returns the variables with which `mpreg` reaches this fabric in the role `operator`. */
  async operatorEnvironment(): Promise<Record<string, string>> {
    if (this.#keyFile === undefined) throw new Error('this stage admits no operators')
    const output = await this.follow(
      `mpreg token create on-call --role operator --days 1 --key-file '${this.#keyFile}'`,
    )
    const token = /eyJ[\w-]+\.[\w-]+\.[\w-]+/.exec(output)?.[0]
    if (token === undefined) throw new Error(`no token was created: ${output}`)
    return { MPREG_URL: this.#url(this.#asked), MPREG_MONITORING_TOKEN: token }
  }

  /** Runs `mpreg` as a pipeline does, which knows the replicas' database but no node. */
  runOnDatabase(words: string[]): Promise<{ code: number; output: string; progress: string }> {
    const env = { ...process.env, MPREG_DATABASE_URL: this.#databaseUrl, MPREG_URL: '' }
    const all = ['--import', SOURCES, COMMAND_LINE, ...words]
    return new Promise((resolve) => {
      const child = execFile(process.execPath, all, { env }, (error, output, progress) =>
        resolve({ code: error === null ? 0 : Number(error.code), output, progress }),
      )
      const end = () => child.kill()
      process.once('exit', end)
      child.once('exit', () => process.off('exit', end))
    })
  }

  get #asked(): string {
    return [...this.#ports.keys()].find((name) => this.#running.has(name)) ?? ''
  }

  get #monitoringUrl(): string {
    return `http://${HOST}:${this.#ports.get(this.#asked)?.monitoringPort}`
  }

  async stop(name: string): Promise<void> {
    const child = this.#running.get(name)
    if (child === undefined) throw new Error(`${name} is not running`)
    this.#running.delete(name)
    child.kill('SIGTERM')
    await once(child, 'exit', { signal: AbortSignal.timeout(STOP_MS) }).catch((cause) => {
      throw new Error(`${name} did not stop within ${STOP_MS / 1000} s`, { cause })
    })
  }

  /**
   * Runs steps beside the polling. If they fail, the next call of `problems` throws their error.
   */
  inBackground(steps: Promise<unknown> | undefined): void {
    steps?.catch((error: Error) => {
      this.#failure ??= error
    })
  }

  /**
   * Returns the problems that the first node lists, with node names in place of addresses, or
   * undefined if that node does not answer.
   * @throws if a process has crashed against the script, or a step in the background has failed
   */
  async problems(): Promise<readonly Problem[] | undefined> {
    return (await this.#ask())?.problems
  }

  /** Throws if a process has crashed against the script, or a step in the background has failed. */
  throwIfFailed(): void {
    if (this.#failure !== undefined) throw this.#failure
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#running.clear()
    const exits = [...this.#alive].map((child) => once(child, 'exit'))
    for (const child of this.#alive) child.kill('SIGKILL')
    await Promise.all(exits)
    if (this.#database?.connected) {
      const exit = once(this.#database, 'exit')
      this.#database.kill('SIGTERM')
      await exit
    }
    for (const { monitoringPort, port } of this.#ports.values()) {
      allocator.release(port)
      allocator.release(monitoringPort)
    }
    allocator.release(this.#httpPort)
    rmSync(this.#folder, { recursive: true, force: true })
    folders.delete(this.#folder)
  }

  async #startAll(): Promise<void> {
    const { nodes, programs, storage } = this.#scenario
    const [first = '', ...others] = Object.keys(nodes).filter((name) => !nodes[name]?.isSpare)
    this.#httpPort = (await allocator.allocateMany(1, 'testing'))[0] ?? 0
    for (const name of Object.keys(nodes)) {
      const [port = 0, monitoringPort = 0] = await allocator.allocateMany(2, 'testing')
      this.#ports.set(name, { port, monitoringPort })
    }
    if (storage === 'postgres' || storage === 'replicas') await this.#startDatabase()
    await this.#start(first)
    await Promise.all(others.map((name) => this.#start(name)))
    await this.#awaitFabric()
    await sleep(SETTLE_MS)
    // Scripts list subscribers and consumers first, so that no early message goes unheard.
    for (const name of Object.keys(programs)) await this.#start(name)
  }

  async #startDatabase(): Promise<void> {
    const { keeper, ready } = startDatabase()
    this.#database = keeper
    this.#databaseUrl = await ready
  }

  async #awaitFabric(): Promise<void> {
    const deadlineMs = performance.now() + START_MS
    while (performance.now() < deadlineMs) {
      const health = (await this.#ask())?.health
      if (health?.nodes === this.#running.size && !health.nodes_pending) return
      await sleep(500)
    }
    throw new Error(`the nodes did not form a fabric within ${START_MS / 1000} s`)
  }

  async #ask(): Promise<ProblemsAnswer | undefined> {
    this.throwIfFailed()
    let text: string
    try {
      const response = await fetch(`${this.#monitoringUrl}/mgmt/v1/problems`, {
        signal: AbortSignal.timeout(ANSWER_MS),
      })
      text = await response.text()
      if (!response.ok) return undefined
    } catch {
      return undefined
    }
    const named = (value: string): string =>
      [...this.#ports.keys()].reduce((all, name) => all.replaceAll(this.#url(name), name), value)
    return JSON.parse(text, (key, value) =>
      typeof value === 'string' && !key.endsWith('command') ? named(value) : value,
    ) as ProblemsAnswer
  }

  #url(name: string): string {
    return `ws://${HOST}:${this.#ports.get(name)?.port}`
  }

  #settingsOf(name: string, change: Change): SettingsInput {
    const { nodes, settings, storage } = this.#scenario
    const names = Object.keys(nodes)
    const members = names.filter((node) => nodes[node]?.isMember).map((node) => this.#url(node))
    const hasQueues = Object.values(nodes).some(({ queues }) => queues !== undefined)
    return {
      name,
      clusterId: 'shop',
      host: HOST,
      ...this.#ports.get(name),
      peers: names
        .slice(0, 1)
        .filter((seed) => seed !== name)
        .map((seed) => this.#url(seed)),
      ...(hasQueues && { enableDefaultQueue: true }),
      ...(nodes[name]?.isMember && { coordinationMembers: members }),
      ...(storage === 'sqlite' && {
        persistenceConfig: { mode: 'sqlite', dataDir: join(this.#folder, name, 'state') },
      }),
      ...(storage === 'postgres' && {
        persistenceConfig: { mode: 'postgres', postgresUrl: this.#databaseUrl },
      }),
      ...(storage === 'replicas' && { peers: [], databaseUrl: this.#databaseUrl }),
      ...(this.#keyFile !== undefined && { tokenKeyFiles: [this.#keyFile] }),
      ...settings,
      ...change.settings,
    }
  }

  #spawn(name: string, change: Change, descriptorsMax: number | undefined): ChildProcess {
    const folder = join(this.#folder, name)
    mkdirSync(folder, { recursive: true })
    // A program is named after its script, so each process gets a script of the right name.
    const script = join(folder, `${programOf(name)}.mjs`)
    writeFileSync(script, `import ${JSON.stringify(CHILD)}\n`)
    const assignment: Assignment = {
      file: this.#scenario.file,
      scenario: this.#scenario.name,
      name,
      folder,
      isFaulty: this.#isFaulty,
      urls: Object.fromEntries([...this.#ports.keys()].map((node) => [node, this.#url(node)])),
      databaseUrl: this.#databaseUrl,
      httpPort: this.#httpPort,
      settings: this.#ports.has(name) ? this.#settingsOf(name, change) : undefined,
    }
    const limit =
      descriptorsMax === undefined
        ? []
        : ['sh', '-c', `ulimit -n ${descriptorsMax} && exec "$@"`, 'sh']
    const [command = '', ...words] = [...limit, process.execPath, '--import', SOURCES, script]
    return spawn(command, [...words, JSON.stringify(assignment)], {
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
      env: {
        NODE_COMPILE_CACHE: join(tmpdir(), 'mpreg-real-compiled'),
        ...process.env,
        // Nodes of the same name in other stages would otherwise share a state directory.
        XDG_STATE_HOME: join(this.#folder, 'state'),
        MPREG_RELEASE: change.release ?? '1.0.0',
      },
    })
  }

  async #start(name: string, change: Change = {}): Promise<void> {
    if (this.#isClosed) return
    const plan = this.#scenario.nodes[name] ?? this.#scenario.programs[name]
    const child = this.#spawn(name, change, plan?.descriptorsMax)
    this.#running.set(name, child)
    this.#alive.add(child)
    const ready = Promise.withResolvers<void>()
    let output = ''
    child.stderr?.setEncoding('utf8').on('data', (text) => {
      output = `${output}${text}`.slice(-OUTPUT_CHARACTERS_MAX)
    })
    child.on('message', (message: ChildMessage) => {
      if (message === 'ready') ready.resolve()
      else this.samples.add(message)
    })
    child.on('error', ready.reject)
    child.once('exit', (code, signal) => {
      this.#alive.delete(child)
      if (this.#running.get(name) === child) {
        this.#running.delete(name)
        if (plan?.isSupervised && this.#isFaulty) this.#restart(name, change)
        else this.#failure ??= new Error(`${name} ended with ${code ?? signal}: ${output}`)
      }
      if (this.#failure === undefined) ready.resolve()
      else ready.reject(this.#failure)
    })
    const late = setTimeout(
      () => ready.reject(new Error(`${name} did not start: ${output}`)),
      START_MS,
    )
    await ready.promise.finally(() => clearTimeout(late))
  }

  #restart(name: string, change: Change): void {
    this.samples.add({ series: 'crashes', value: 1 })
    this.inBackground(sleep(RESTART_MS).then(() => this.#start(name, change)))
  }
}

function programOf(name: string): string {
  return name.replace(/-\d+$/, '')
}
