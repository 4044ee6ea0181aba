/** Turns a declaration into what a reader needs of it: signatures and comments, but no bodies. */
import type { Class, Declaration, Function as FunctionNode } from 'oxc-parser'
import type { Declared, SourceFile } from './declarations.ts'

/** The value of a constant is shown up to this length. */
const VALUE_LENGTH_MAX = 200

export function signatureOf({ file, statements }: Declared): string {
  // The implementation of an overloaded function is not part of its type.
  const overloads = statements.filter(({ node }) => node.type === 'TSDeclareFunction')
  const shown = overloads.length > 0 ? overloads : statements
  return shown.map(({ node }) => withoutBody(node, file)).join('\n')
}

function withoutBody(node: Declaration, file: SourceFile): string {
  if (node.type === 'FunctionDeclaration') return headOf(node, node, file)
  if (node.type === 'ClassDeclaration') return publicPartOf(node, file)
  const text = file.textOf(node)
  if (node.type !== 'VariableDeclaration' || text.length <= VALUE_LENGTH_MAX) return text
  return `${node.kind} ${file.textOf(node.declarations[0]?.id ?? node)}`
}

function headOf(
  { start, end }: { readonly start: number; readonly end: number },
  { body }: FunctionNode,
  file: SourceFile,
): string {
  return file.textOf({ start, end: body?.start ?? end }).trimEnd()
}

function publicPartOf(node: Class, file: SourceFile): string {
  const members = node.body.body.flatMap((member) => {
    if (!('key' in member) || member.key.type === 'PrivateIdentifier') return []
    const doc = file.docBefore(member.start)
    if (doc.includes('@internal') || member.accessibility === 'protected') return []
    const text =
      member.type === 'MethodDefinition' ? headOf(member, member.value, file) : file.textOf(member)
    const comment = doc.includes('\n')
      ? `/**\n   * ${doc.replaceAll('\n', '\n   * ')}\n   */`
      : `/** ${doc} */`
    return doc === '' ? [`  ${text}`] : [`  ${comment}\n  ${text}`]
  })
  return [`${file.textOf({ start: node.start, end: node.body.start })}{`, ...members, '}'].join(
    '\n',
  )
}
