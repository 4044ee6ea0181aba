/**
 * Finds the tests of a commit that import, spawn or read a file. It goes by the paths in string
 * literals, and takes too many tests where a path is ambiguous.
 */
import { posix as path } from 'node:path'
import { describesProduct } from './edits.ts'
import { gitFiles, readAt } from './git.ts'

/** The test that runs the samples of most guides, and the helper that lists those guides. */
export const SAMPLES_TEST = 'test/core/client/guide.system.test.ts'
export const LIST_OF_GUIDES = 'test/support/guide-samples.ts'
/** This helper copies pages into the package, and runs none of their samples. */
const PACKER = 'test/tooling/packed.ts'

const isCode = (file: string) => /\.[cm]?[jt]sx?$/.test(file)
const isTest = (file: string) => file.endsWith('.test.ts')
const isExample = (file: string) => file.startsWith('examples/')
const isPage = (file: string) => file.endsWith('.md')

export class FileUsers {
  readonly #files: ReadonlySet<string>
  readonly #byBasename: ReadonlyMap<string, readonly string[]>
  /** Maps each file to the modules that name it. */
  readonly #namedBy = new Map<string, Set<string>>()
  /**
   * Maps each module of the tests to the segments of its paths, apart from those that it imports.
   */
  readonly #segments = new Map<string, ReadonlySet<string>>()

  constructor(repository: string, commit: string) {
    const files = gitFiles(repository, 'ls-tree', '-r', '--name-only', commit).filter(
      describesProduct,
    )
    this.#files = new Set(files)
    this.#byBasename = Map.groupBy(files, (file) => path.basename(file))
    for (const [module, text] of readAt(repository, commit, files.filter(isCode)))
      this.#read(module, `${text}`)
  }

  /** Returns the tests that use the file, also through helpers. A test uses itself. */
  testsOf(file: string): string[] {
    const reached = new Set([file])
    for (const one of reached) for (const user of this.#usersOf(one)) reached.add(user)
    return [...reached].filter(isTest)
  }

  #read(module: string, source: string): void {
    const { imported, others } = pathsIn(source)
    const named = [
      ...imported.map((name) => path.join(module, '..', name)),
      ...others
        .flatMap((name) =>
          /\*\.\w+$/.test(name) ? others.map((word) => name.replace(/\*(?=\.\w+$)/, word)) : name,
        )
        .flatMap((name) => this.#filesCalled(name, module)),
    ]
    for (const file of named)
      this.#namedBy.set(file, (this.#namedBy.get(file) ?? new Set()).add(module))
    if (!isExample(module))
      this.#segments.set(module, new Set(others.flatMap((name) => name.split('/'))))
  }

  #filesCalled(name: string, module: string): readonly string[] {
    const exact = [name, path.join(module, '..', name)].filter((file) => this.#files.has(file))
    if (exact.length > 0) return exact
    const ending = `/${name.replace(/^([.*]*\/)+/, '')}`
    // The files of examples have common names, such as package.json, and are found by their folder.
    return (this.#byBasename.get(path.basename(name)) ?? []).filter(
      (file) => `/${file}`.endsWith(ending) && !isExample(file),
    )
  }

  #usersOf(file: string): readonly string[] {
    const named = [...(this.#namedBy.get(file) ?? [])]
    if (isPage(file)) {
      const isListed = file.startsWith('docs/') && named.includes(LIST_OF_GUIDES)
      const readers = named.filter((one) => one !== PACKER && one !== LIST_OF_GUIDES)
      return isListed ? [...readers, SAMPLES_TEST] : readers
    }
    const folder = path.dirname(file)
    if (isExample(file)) return [...named, ...this.#namersOf(folder.split('/', 2).join('/'))]
    if (isTest(file) || file.endsWith('.d.ts')) return []
    if (named.length === 0) return this.#nearestUsers(folder)
    return isCode(file) ? named : [...named, ...this.#namersOf(folder)]
  }

  /** A file that no module names belongs to the modules that name its folder or lie in it. */
  #nearestUsers(folder: string): readonly string[] {
    if (!folder.includes('/')) return []
    const neighbours = [...this.#segments.keys()].filter((one) => path.dirname(one) === folder)
    const users = [...this.#namersOf(folder), ...neighbours].filter(
      (module) => isTest(module) || this.#namedBy.has(module),
    )
    return users.length > 0 ? users : this.#nearestUsers(path.dirname(folder))
  }

  /** Returns the modules that name each part of a folder's path that their own path lacks. */
  #namersOf(folder: string): readonly string[] {
    const steps = folder.split('/').filter((step) => step !== 'test')
    return [...this.#segments].flatMap(([module, segments]) => {
      const isKnown = (step: string) => segments.has(step) || module.includes(`/${step}/`)
      return segments.has(path.basename(folder)) && steps.every(isKnown) ? [module] : []
    })
  }
}

/**
 * A placeholder in a template becomes a star, which may stand for any other string of the module.
 */
function pathsIn(source: string): { imported: string[]; others: string[] } {
  const code = source.replace(/^ *(\/\/|\/?\*).*/gm, '').replace(/\$\{[^{}'`]*\}/g, '*')
  const imported: string[] = []
  const others: string[] = []
  // The second form is a file in a command line.
  for (const [, from, literal, word] of code.matchAll(
    /(from )?['"`]([\w./*-]+)(?=['"`?])| ([\w.*-]+\/[\w./-]+\.\w+)/g,
  )) {
    const name = literal ?? word ?? ''
    if (from && name.startsWith('.')) imported.push(name)
    else others.push(name)
  }
  return { imported, others }
}
