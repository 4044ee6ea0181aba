/** Finds the declarations that an entry point exports, by following its re-exports. */
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { type Comment, type Declaration, type Program, parseSync } from 'oxc-parser'

/** One declared name. A function has one statement for each overload. */
export interface Declared {
  readonly file: SourceFile
  readonly statements: readonly { readonly start: number; readonly node: Declaration }[]
}

export class SourceFile {
  readonly text: string
  readonly #path: string
  readonly #program: Program
  readonly #commentsByEnd: ReadonlyMap<number, Comment>
  /** The files that are already parsed. All files of one run share it. */
  readonly #opened: Map<string, SourceFile>
  #exports: Map<string, Declared> | undefined

  constructor(file: string, opened = new Map<string, SourceFile>()) {
    this.text = readFileSync(file, 'utf8')
    const { comments, program } = parseSync(file, this.text)
    this.#path = file
    this.#program = program
    this.#commentsByEnd = new Map(comments.map((comment) => [comment.end, comment]))
    this.#opened = opened.set(file, this)
  }

  /** Returns the text of the JSDoc comment directly before an offset, or '' if there is none. */
  docBefore(offset: number): string {
    const before = this.text.slice(0, offset)
    const comment = this.#commentsByEnd.get(before.trimEnd().length)
    // A comment that is followed by an empty line describes the file.
    if (!comment?.value.startsWith('*') || before.slice(comment.end).includes('\n\n')) return ''
    return comment.value.replace(/^[ \t]*\* ?/gm, '').trim()
  }

  exports(): ReadonlyMap<string, Declared> {
    if (this.#exports !== undefined) return this.#exports
    const found = new Map<string, Declared | undefined>()
    for (const statement of this.#program.body) {
      if (statement.type === 'ExportAllDeclaration')
        for (const [name, declared] of this.#open(statement.source.value)?.exports() ?? [])
          if (!found.has(name)) found.set(name, declared)
      if (statement.type !== 'ExportNamedDeclaration') continue
      const { declaration, source, specifiers } = statement
      const own = declaration && nameOf(declaration)
      if (own) found.set(own, this.find(own))
      for (const { exported, local } of specifiers) {
        const [inner, outer] = [this.textOf(local), this.textOf(exported)]
        found.set(outer, source ? this.#open(source.value)?.exports().get(inner) : this.find(inner))
      }
    }
    this.#exports = new Map([...found].filter((entry): entry is [string, Declared] => !!entry[1]))
    return this.#exports
  }

  /** Finds a name that this file declares, or imports from another file of the project. */
  find(name: string): Declared | undefined {
    const statements = this.#program.body.flatMap((statement) => {
      const node = statement.type === 'ExportNamedDeclaration' ? statement.declaration : statement
      return node && nameOf(node) === name
        ? [{ start: statement.start, node: node as Declaration }]
        : []
    })
    if (statements.length > 0) return { file: this, statements }
    for (const statement of this.#program.body) {
      if (statement.type !== 'ImportDeclaration') continue
      const imported = statement.specifiers.find(({ local }) => local.name === name)
      if (imported?.type === 'ImportSpecifier')
        return this.#open(statement.source.value)?.exports().get(this.textOf(imported.imported))
    }
    return undefined
  }

  textOf({ start, end }: { readonly start: number; readonly end: number }): string {
    return this.text.slice(start, end)
  }

  #open(specifier: string): SourceFile | undefined {
    if (!specifier.startsWith('.')) return undefined
    const file = path.resolve(path.dirname(this.#path), specifier)
    return this.#opened.get(file) ?? new SourceFile(file, this.#opened)
  }
}

function nameOf(node: Program['body'][number]): string | undefined {
  const id =
    node.type === 'VariableDeclaration' ? node.declarations[0]?.id : 'id' in node && node.id
  return id && id.type === 'Identifier' ? id.name : undefined
}
