/** Lists the small faults that can be planted in one source file. */
import { type Node, parseSync } from 'oxc-parser'

/** One fault: the text from `start` to `end` is replaced. */
export interface Mutant {
  readonly file: string
  readonly line: number
  readonly start: number
  readonly end: number
  readonly original: string
  readonly replacement: string
}

type Edit = Pick<Mutant, 'start' | 'end' | 'replacement'>

const OTHER_OPERATOR: Readonly<Record<string, string>> = {
  '===': '!==',
  '!==': '===',
  '<': '<=',
  '<=': '<',
  '>': '>=',
  '>=': '>',
  '&&': '||',
  '||': '&&',
  '+': '-',
  '-': '+',
  '*': '/',
  '/': '*',
}

export function mutantsOf(file: string, source: string): Mutant[] {
  const mutants: Mutant[] = []
  for (const node of descendants(parseSync(file, source).program)) {
    const edit = editOf(node, source)
    if (edit === undefined) continue
    const line = source.slice(0, edit.start).split('\n').length
    mutants.push({ file, line, original: source.slice(edit.start, edit.end), ...edit })
  }
  return mutants
}

export function applyMutant(source: string, { start, end, replacement }: Mutant): string {
  return source.slice(0, start) + replacement + source.slice(end)
}

function editOf(node: Node, source: string): Edit | undefined {
  const textOf = ({ start, end }: Node): string => source.slice(start, end)
  const replace = ({ start, end }: Node, replacement: string): Edit => ({ start, end, replacement })
  switch (node.type) {
    case 'BinaryExpression':
    case 'LogicalExpression': {
      const other = OTHER_OPERATOR[node.operator]
      if (other === undefined) return undefined
      return replace(node, `((${textOf(node.left)}) ${other} (${textOf(node.right)}))`)
    }
    case 'IfStatement':
    case 'ConditionalExpression':
      return replace(node.test, 'false')
    case 'ExpressionStatement':
      // Without its call of `super`, a constructor fails in every test, which proves nothing.
      return textOf(node).startsWith('super(') ? undefined : replace(node, '{}')
    case 'AwaitExpression':
      return replace(node, textOf(node.argument))
    case 'Literal':
      if (typeof node.value === 'boolean') return replace(node, String(!node.value))
      if (typeof node.value === 'number') return replace(node, String(node.value * 10 || 1))
      return undefined
    default:
      return undefined
  }
}

/** Yields every node of a syntax tree, except those of types, which do not exist at run time. */
function* descendants(value: unknown): Generator<Node> {
  if (typeof value !== 'object' || value === null) return
  if ('type' in value) {
    if (value.type === 'TSLiteralType') return
    yield value as Node
  }
  for (const child of Object.values(value)) yield* descendants(child)
}
