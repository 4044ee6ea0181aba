/** A temporary TypeScript project, with the repository's options and packages. */
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { API, type Project } from 'typescript/unstable/sync'
import { root } from '../../scripts/bootstrap.mjs'
import { type Scope, TypeComparison } from './type-changes.ts'

/** Two forms of an entry point, as they are imported. */
export interface ModulePair {
  readonly name: string
  readonly old: string
  readonly now: string
}

export class CompiledProject {
  readonly #base = mkdtempSync(path.join(tmpdir(), 'mpreg-types-'))
  readonly #folder = path.join(this.#base, 'project')
  readonly #api = new API({ cwd: this.#base })
  readonly #project: Project
  readonly #imports: string

  /** @param files Maps names to sources, which may import today's package as 'mpreg'. */
  constructor(pairs: readonly ModulePair[], files: Readonly<Record<string, string>>) {
    this.#imports = pairs
      .flatMap(({ old, now }) => [old, now].map((file) => `import type {} from '${file}'\n`))
      .join('')
    const include = ['**/*', `${root}/src/**/*.d.ts`]
    for (const [name, text] of Object.entries({
      ...files,
      'pairs.ts': this.#imports,
      'package.json': '{ "type": "module" }',
      'tsconfig.json': JSON.stringify({ extends: `${root}/tsconfig.json`, include, exclude: [] }),
    })) {
      mkdirSync(path.dirname(this.#pathOf(name)), { recursive: true })
      writeFileSync(this.#pathOf(name), text)
    }
    symlinkSync(path.join(root, 'node_modules'), path.join(this.#base, 'node_modules'), 'junction')
    mkdirSync(this.#pathOf('node_modules'))
    symlinkSync(root, this.#pathOf('node_modules/mpreg'), 'junction')
    const config = this.#pathOf('tsconfig.json')
    const project = this.#api.updateSnapshot({ openProjects: [config] }).getProject(config)
    if (project === undefined) throw new Error(`the compiler cannot open ${config}`)
    this.#project = project
  }

  /** Compares some of the pairs that the constructor was given. */
  compare(pairs: readonly ModulePair[], scope: Scope) {
    const { checker } = this.#project
    const entries = pairs.map((pair) => {
      const positions = [pair.old, pair.now].map((file) => this.#imports.indexOf(file))
      const [old, now] = checker.getSymbolAtPosition(this.#pathOf('pairs.ts'), positions)
      if (!old || !now) throw new Error(`cannot load the entry point ${pair.name}`)
      return { name: pair.name, old, now }
    })
    return new TypeComparison(checker, scope).compare(entries)
  }

  errorsOf(file: string): string[] {
    return this.#project.program
      .getSemanticDiagnostics(this.#pathOf(file))
      .map(({ text }) => `${file}: ${text}`)
  }

  close(): void {
    this.#api.close()
    rmSync(this.#base, { recursive: true })
  }

  #pathOf(name: string): string {
    return path.join(this.#folder, name)
  }
}
