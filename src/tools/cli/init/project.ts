/** Finds out what kind of project a folder holds. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { parsePostgresUrl } from '../../../core/base/index.ts'
import { readEnvFiles } from '../../../core/env-files/index.ts'
import { readTextFileSync, usesNext } from '../../../core/files/index.ts'
import { nextVersionProblem } from '../../../core/platform/next-version.ts'
import { CommandFailure } from '../output/outcome.ts'
import { installedPackage, manifestIn } from './manifests.ts'
import { type NextOptions, nextOptionsIn } from './next-config.ts'
import { type PackageManager, packageManagerOf } from './package-manager.ts'

const BASE_PATH_OR_EXPORT = /\bbasePath\b|output: ['"]export/

export interface Project {
  readonly folder: string
  readonly kind: 'nextjs' | 'node'
  readonly isTypeScript: boolean
  /** Whether it is to run on a host that freezes it between requests. */
  readonly isServerless: boolean
  /** Next.js 15.0 has `after` only as an experiment, under another name. */
  readonly hasStableAfter: boolean
  /** The folder of the sources, which is `src/` or empty. */
  readonly sources: string
  /** The packages that package.json names. */
  readonly packages: readonly string[]
  readonly devScript: string | undefined
  /** It is not `DATABASE_URL` if the project uses that for another kind of database. */
  readonly databaseVariable: string
  readonly manager: PackageManager
  readonly next: NextOptions
}

/** @throws {CommandFailure} If the folder has no readable package.json, or cannot run a node. */
export function projectIn(folder: string, { serverless = false } = {}): Project {
  const has = (name: string): boolean => existsSync(path.join(folder, name))
  if (!has('package.json'))
    throw new CommandFailure(
      `${folder} has no package.json. Run mpreg init in your project, or create one with npx create-next-app or npm init.`,
    )
  const { dependencies, devDependencies, scripts } = manifestIn(folder)
  const ranges = { ...dependencies, ...devDependencies }
  const isNext = usesNext(folder)
  const version = isNext ? nextVersionIn(folder, ranges.next) : undefined
  const problem = nextVersionProblem(version)
  if (problem !== undefined) throw new CommandFailure(problem)
  const next = nextOptionsIn(folder)
  if (next.output === 'export')
    throw new CommandFailure(
      `${next.file} has output: 'export', so the application has no server for a node. Remove that option, or run mpreg init in a separate Node.js package.`,
    )
  // A second run would keep the files that were written with the wrong path.
  if (
    next.file &&
    next.failure &&
    BASE_PATH_OR_EXPORT.test(readTextFileSync(path.join(folder, next.file)))
  )
    throw new CommandFailure(
      `${next.file} could not be run (${next.failure}), and the new files depend on its basePath or output. Install the project's packages or correct that error, and run mpreg init again.`,
    )
  // Next.js ignores src/ if it finds its routes at the top.
  const isInSrc = has('src') && !(isNext && (has('app') || has('pages')))
  return {
    folder,
    kind: isNext ? 'nextjs' : 'node',
    isTypeScript: has('tsconfig.json'),
    isServerless: serverless,
    // Before the installation, a range with a caret stands for the latest minor version.
    hasStableAfter:
      !version?.startsWith('15.0.') ||
      (!installedPackage(folder, 'next') && `${ranges.next}`.startsWith('^')),
    sources: isInSrc ? 'src/' : '',
    packages: Object.keys(ranges),
    devScript: typeof scripts?.dev === 'string' ? scripts.dev : undefined,
    databaseVariable: databaseVariableIn(folder),
    manager: packageManagerOf(folder),
    next,
  }
}

/** Returns the text of a file of the project, or undefined if there is none. */
export function textIn({ folder }: Project, name: string): string | undefined {
  const file = path.join(folder, name)
  return existsSync(file) ? readTextFileSync(file) : undefined
}

export function isUtf16({ folder }: Project, name: string): boolean {
  return ['fffe', 'feff'].includes(readFileSync(path.join(folder, name)).toString('hex', 0, 2))
}

/** Returns the files of a Next.js project that serve `/name`, without their extensions. */
export function routesOf({ folder, next, sources }: Project, name: string): string[] {
  const serves = new RegExp(`^(app/(\\([^/]+\\)/)*${name}/(page|route)|pages/${name}(/index)?)$`)
  return ['app', 'pages']
    .filter((router) => existsSync(path.join(folder, sources, router)))
    .flatMap((router) =>
      readdirSync(path.join(folder, sources, router), { recursive: true, encoding: 'utf8' }).map(
        (file) => `${router}/${file.replaceAll(path.sep, '/')}`,
      ),
    )
    .flatMap((file) =>
      next.pageExtensions
        .filter((extension) => file.endsWith(`.${extension}`))
        .map((extension) => file.slice(0, -extension.length - 1)),
    )
    .filter((file) => serves.test(file))
}

/** Before the installation, only a range within one major version tells the version. */
function nextVersionIn(folder: string, range: unknown): string | undefined {
  const installed = installedPackage(folder, 'next')
  const version = installed === undefined ? range : manifestIn(installed).version
  return /^[\^~]?([1-9][\w.-]*)$/.exec(String(version))?.[1]
}

function databaseVariableIn(folder: string): string {
  const name = 'DATABASE_URL'
  // The files describe the project, whatever this shell has set.
  const { [name]: _ofShell, ...environment } = process.env
  try {
    const url = readEnvFiles({ environment, folder, names: [name] }).get(name)?.value
    if (url) parsePostgresUrl(url)
    return name
  } catch {
    // A node could not start with that value, and the other name works in every project.
    return 'MPREG_DATABASE_URL'
  }
}
