/** Starts the applications of the benchmark `ordinary`, each with its own database and proxy. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import path from 'node:path'
import { pathToFileURL } from 'node:url'
import { Client } from 'pg'
import { CountingProxy } from '../test/support/counting-proxy.ts'
import { NODE_SETTINGS } from './node.ts'
import { type Role, startRole } from './role.ts'
import type { OrdinaryApplication, OrdinaryInput } from './roles/ordinary-application.ts'

const ROLE = 'roles/ordinary-application'
const ROLE_IMPORTS = ['role', 'workflow-load', 'dbos']

export interface Application {
  readonly system: OrdinaryInput['system']
  readonly role: Role<OrdinaryApplication>
  readonly proxy: CountingProxy
}

export interface Site extends Pick<OrdinaryInput, 'workflows' | 'busyWorkflows'> {
  /** The result of {@link installRole}. */
  readonly program: URL
  readonly serverUrl: string
  readonly roundTripMs: number
}

/**
 * Copies the role into a project as JavaScript. A process that runs TypeScript also holds the
 * compiler, whose memory would bring all ratios closer to 1.
 */
export function installRole(project: string): URL {
  mkdirSync(path.join(project, 'roles'))
  for (const name of [ROLE, ...ROLE_IMPORTS]) {
    const source = readFileSync(path.join(import.meta.dirname, `${name}.ts`), 'utf8')
    const code = stripTypeScriptTypes(source).replaceAll(".ts'", ".js'")
    writeFileSync(path.join(project, `${name}.js`), code)
  }
  return pathToFileURL(path.join(project, `${ROLE}.js`))
}

/** @param stack Stops the application and its proxy when it is disposed. */
export async function startApplication(
  stack: AsyncDisposableStack,
  { program, roundTripMs, serverUrl, ...counts }: Site,
  system: Application['system'],
): Promise<Application> {
  const database = `${system}_${roundTripMs}`
  const admin = new Client({ connectionString: serverUrl })
  await admin.connect()
  await admin.query(`CREATE DATABASE ${database}`).finally(() => admin.end())
  const url = new URL(`/${database}`, serverUrl).href
  const proxy = stack.use(await CountingProxy.start(url, { roundTripMs }))
  const input: OrdinaryInput = {
    system,
    databaseUrl: proxy.url,
    nodeSettings: NODE_SETTINGS,
    ...counts,
  }
  const role = await startRole<OrdinaryApplication>(program, input, [], { NODE_OPTIONS: '' })
  stack.defer(() => role.stop())
  return { system, role, proxy }
}
