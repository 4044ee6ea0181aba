/** Finds out what kind of project a folder holds. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { parseJsonText, readTextFileSync } from '../../../core/files/index.ts'
import { CommandFailure, firstLine } from '../output/outcome.ts'

export interface Project {
  readonly folder: string
  readonly kind: 'nextjs' | 'node'
  readonly isTypeScript: boolean
  /** The folder of the sources, which is `src/` or empty. */
  readonly sources: string
  /** The packages that package.json names. */
  readonly packages: readonly string[]
}

/** @throws {CommandFailure} If the folder has no readable package.json. */
export function projectIn(folder: string): Project {
  const has = (name: string): boolean => existsSync(path.join(folder, name))
  if (!has('package.json'))
    throw new CommandFailure(
      `${folder} has no package.json. Run mpreg init in your project, or create one with npx create-next-app or npm init.`,
    )
  const packages = packagesIn(path.join(folder, 'package.json'))
  const isNext = packages.includes('next')
  // Next.js ignores src/ if it finds its routes at the top.
  const isInSrc = has('src') && !(isNext && (has('app') || has('pages')))
  return {
    folder,
    kind: isNext ? 'nextjs' : 'node',
    isTypeScript: has('tsconfig.json'),
    sources: isInSrc ? 'src/' : '',
    packages,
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
export function routesOf({ folder, sources }: Project, name: string): string[] {
  const serves = new RegExp(`^(app/(\\([^/]+\\)/)*${name}/(page|route)|pages/${name}(/index)?)$`)
  return ['app', 'pages']
    .filter((router) => existsSync(path.join(folder, sources, router)))
    .flatMap((router) =>
      readdirSync(path.join(folder, sources, router), { recursive: true, encoding: 'utf8' }).map(
        (file) => `${router}/${file.replaceAll(path.sep, '/').replace(/\.\w+$/, '')}`,
      ),
    )
    .filter((file) => serves.test(file))
}

function packagesIn(file: string): string[] {
  try {
    const manifest = parseJsonText(readTextFileSync(file)) as Record<string, object | undefined>
    return Object.keys({ ...manifest.dependencies, ...manifest.devDependencies })
  } catch (error) {
    throw new CommandFailure(`${file} cannot be read: ${firstLine(error)}`, { cause: error })
  }
}
