/** Finds the package manager of a project, and spells its commands. */
import { existsSync } from 'node:fs'
import path from 'node:path'
import { installedPackage, isWorkspaceRoot, manifestIn, workspaceFolders } from './manifests.ts'

/** Each command is followed by the names of packages, of a script or of a program. */
export interface PackageManager {
  readonly name: ManagerName
  readonly add: string
  readonly run: string
  readonly exec: string
  /** Like `exec`, but it downloads nothing, and writes nothing of its own to standard output. */
  readonly execQuietly: string
  readonly node: string
  /** The path of MPREG from the project's folder. Plug'n'Play keeps packages in archives. */
  readonly mpregFolder: string | undefined
}

type ManagerName = keyof typeof COMMANDS

/** npm comes last, because a stray `npm install` often leaves its lockfile beside the real one. */
const COMMANDS = {
  pnpm: { add: 'pnpm add', exec: 'pnpm exec', execQuietly: 'pnpm --silent exec' },
  bun: { add: 'bun add', exec: 'bun run', execQuietly: 'bun run --silent' },
  yarn: { add: 'yarn add', exec: 'yarn run', execQuietly: 'yarn run --silent' },
  npm: { add: 'npm install', exec: 'npx', execQuietly: 'npx --no' },
}
const NAMES = Object.keys(COMMANDS) as ManagerName[]
const FILES: Record<ManagerName, readonly string[]> = {
  pnpm: ['pnpm-lock.yaml', 'pnpm-workspace.yaml'],
  bun: ['bun.lock', 'bun.lockb'],
  yarn: ['yarn.lock', '.yarnrc.yml'],
  npm: ['package-lock.json', 'npm-shrinkwrap.json'],
}

/** The root of a workspace decides first. Without any sign, the manager of this process counts. */
export function packageManagerOf(folder: string): PackageManager {
  const folders = workspaceFolders(folder).reverse()
  const [root = folder] = folders
  const name =
    folders.map(managerIn).find(Boolean) ?? nameIn(process.env.npm_config_user_agent) ?? 'npm'
  const isPlugAndPlay = name === 'yarn' && existsSync(path.join(root, '.pnp.cjs'))
  const isHoisting = name === 'npm' || name === 'yarn'
  const mpreg =
    installedPackage(folder, 'mpreg') ?? path.join(isHoisting ? root : folder, 'node_modules/mpreg')
  return {
    ...COMMANDS[name],
    name,
    add: COMMANDS[name].add + (isWorkspaceRoot(folder) ? flagForRoot(name, folder) : ''),
    run: `${name} run`,
    node: isPlugAndPlay ? 'yarn node' : 'node',
    mpregFolder: isPlugAndPlay ? undefined : path.relative(folder, mpreg).replaceAll(path.sep, '/'),
  }
}

function managerIn(folder: string): ManagerName | undefined {
  const { devEngines, packageManager } = manifestIn(folder)
  return (
    nameIn(packageManager) ??
    nameIn([devEngines?.packageManager].flat()[0]?.name) ??
    NAMES.find((name) => FILES[name].some((file) => existsSync(path.join(folder, file))))
  )
}

/** Reads a text such as `pnpm@10.0.0` or `pnpm/10.0.0 npm/?`. */
function nameIn(text: unknown): ManagerName | undefined {
  const word = /[a-z]+/.exec(String(text).toLowerCase())?.[0]
  return NAMES.find((name) => name === word)
}

/** pnpm and Yarn 1 add a package to the root of a workspace only with a flag. */
function flagForRoot(name: ManagerName, folder: string): string {
  if (name === 'pnpm') return ' -w'
  const isModernYarn = ['.yarnrc.yml', '.pnp.cjs'].some((one) => existsSync(path.join(folder, one)))
  return name === 'yarn' && !isModernYarn ? ' -W' : ''
}
