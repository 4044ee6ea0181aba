/** Breaks a watched application in three ways, and asks `mpreg` for each cause. */
import { execFile } from 'node:child_process'
import { rmSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from 'pg'
import { REGISTER } from './comparison.ts'
import { type Project, runSql } from './project.ts'

interface Fault {
  readonly name: string
  /** The output of a command must contain all of these. */
  readonly cause: readonly RegExp[]
  /** Resolves with a function that ends the fault. */
  begin(database: string): Promise<() => unknown>
}

const HEALTHY_MS = 60_000
const NOTICED_MS_MAX = 90_000
const COMMANDS_MAX = 3
const REQUEST_EVERY_MS = 100

/** Resolves with whether each fault has led to its cause. Each gets a new process. */
export async function findFaults(project: Project, only = ''): Promise<boolean> {
  let areFound = true
  for (const fault of faultsOf(project).filter(({ name }) => name.includes(only))) {
    const database = await project.copyDatabase()
    const server = await project.start(database, REGISTER)
    const { name, traffic } = project.application
    let sent = 0
    const timer = setInterval(() => {
      const ask = traffic[sent % traffic.length]?.(sent++)
      if (ask !== undefined) server.ask(ask).catch(() => {})
    }, REQUEST_EVERY_MS)
    await sleep(HEALTHY_MS)
    console.log(`\n# ${name}, alerts before the fault`)
    console.log(await mpreg(project, ['monitor', 'alerts', '--history']))
    const end = await fault.begin(database)
    const begunMs = performance.now()
    let search: Search
    do {
      await sleep(15_000)
      search = await follow(project, fault.cause)
    } while (!search.isFound && performance.now() - begunMs < NOTICED_MS_MAX)
    const seconds = Math.round((performance.now() - begunMs) / 1000)
    console.log(
      `# ${name}, ${fault.name}: ${search.isFound ? 'found' : 'NOT FOUND'} after ${seconds} s`,
    )
    console.log(search.transcript)
    areFound &&= search.isFound
    clearInterval(timer)
    await end()
    await server.end('SIGKILL')
  }
  return areFound
}

function faultsOf({ application, folder }: Project): Fault[] {
  const { files, hookFile, lockedTable, searchedTable } = application
  const line = 1 + (files[hookFile] ?? '').split('\n').findIndex((one) => one.endsWith('// throws'))
  const marker = path.join(folder, 'broken')
  return [
    {
      name: 'hook',
      cause: [new RegExp(`${path.basename(hookFile)}:${line}\\b`)],
      async begin() {
        writeFileSync(marker, '')
        return () => rmSync(marker)
      },
    },
    {
      name: 'index',
      cause: [new RegExp(`SELECT [\\w., "]*\\b${searchedTable}\\b`)],
      begin: (database) => runSql(database, 'DROP INDEX searched').then(() => () => {}),
    },
    {
      name: 'lock',
      cause: [/nightly-import \(pid \d+\)/, new RegExp(`table ${lockedTable.replaceAll('"', '')}`)],
      async begin(connectionString) {
        const holder = new Client({ connectionString, application_name: 'nightly-import' })
        await holder.connect()
        await holder.query(`BEGIN; LOCK TABLE ${lockedTable}`)
        return () => holder.end()
      },
    },
  ]
}

interface Search {
  readonly isFound: boolean
  readonly transcript: string
}

/** Begins with the doctor, and then runs the suggested commands in their order. */
async function follow(project: Project, cause: readonly RegExp[]): Promise<Search> {
  const asked: string[] = []
  const suggestions: string[] = []
  let transcript = ''
  for (let next: string | undefined = 'doctor'; next && asked.length < COMMANDS_MAX;) {
    asked.push(next)
    const words: string[] = next.match(/'[^']*'|\S+/g) ?? []
    const output = await mpreg(
      project,
      words.map((word) => word.replaceAll("'", '')),
    )
    transcript += `$ mpreg ${next}\n${output}\n`
    if (cause.every((pattern) => pattern.test(transcript))) return { isFound: true, transcript }
    const suggested = output.matchAll(/^ *\$ mpreg (.*)$/gm)
    suggestions.push(...Array.from(suggested, ([, command]) => command as string))
    next = suggestions.find((one) => !asked.includes(one))
  }
  return { isFound: false, transcript }
}

/** The command gets no address, and must find the process by itself. */
function mpreg({ folder }: Project, args: readonly string[]): Promise<string> {
  const command = path.join(folder, '..', 'node_modules', 'mpreg', 'bin', 'mpreg')
  return new Promise((resolve) => {
    execFile(process.execPath, [command, ...args], { cwd: folder, env: {} }, (_, out, errors) =>
      resolve(`${errors}${out}`),
    )
  })
}
