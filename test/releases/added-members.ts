/** Walks the exports of two releases side by side, with the compiler's own view of their types. */
import {
  type Checker,
  type Symbol as Declared,
  SignatureKind,
  SymbolFlags,
  type Type,
  TypeFlags,
} from 'typescript/unstable/sync'

interface Pair {
  readonly path: string
  readonly old: Type | undefined
  readonly now: Type | undefined
}

export interface EntryPoint {
  readonly name: string
  readonly old: Declared
  readonly now: Declared
}

/**
 * Lists the required members that the old types lacked, or had as optional ones. It follows
 * members, elements, the cases of unions and the results of at least two calls in a row, and names
 * each type by its shortest path.
 * @param isOurs Tells the files of the old release from those of Node.js and of libraries.
 */
export function addedMembers(
  checker: Checker,
  entries: readonly EntryPoint[],
  isOurs: (file: string) => boolean,
): { added: string[]; typesCount: number } {
  const added: string[] = []
  const seen = new Set<string>()
  const pending = entries.flatMap((entry) => exportsOf(checker, entry))
  for (const { path, old, now } of pending) {
    if (old === undefined || now === undefined || old.id === now.id) continue
    if (seen.has(`${old.id} ${now.id}`)) continue
    seen.add(`${old.id} ${now.id}`)
    if (old.isUnionType() || now.isUnionType()) {
      for (const one of casesOf(old))
        pending.push({ path, old: one, now: closestCase(checker, one, now) })
      continue
    }
    if (old.isTypeReference() && now.isTypeReference()) {
      const given = checker.getTypeArguments(now)
      for (const [at, one] of checker.getTypeArguments(old).entries())
        pending.push({ path, old: one, now: given[at] })
      // A generic method returns a new instance each time, so the walk would never end.
      if (old.getTarget().id === now.getTarget().id || path.split('()').length > 3) continue
    }
    pending.push({ path: `${path}()`, old: resultOf(checker, old), now: resultOf(checker, now) })
    const [oldValue, value] = [old, now].map(
      (one) => checker.getIndexInfosOfType(one)[0]?.valueType,
    )
    pending.push({ path: `${path}[]`, old: oldValue, now: value })
    const before = membersOf(checker, old)
    // No double can stand for a class with private members.
    const isNominal = [...before.keys()].some((name) => name.includes('#'))
    for (const [name, member] of membersOf(checker, now)) {
      if (name.includes('#')) continue
      const known = before.get(name)
      if (!isNominal && isRequired(member) && !isRequired(known)) added.push(`${path}.${name}`)
      if (known === undefined || !known.declarations.every((one) => isOurs(one.path))) continue
      const [old, now] = checker.getTypeOfSymbol([known, member])
      pending.push({ path: `${path}.${name}`, old, now })
    }
  }
  return { added: [...new Set(added)].sort(), typesCount: seen.size }
}

function exportsOf(checker: Checker, entry: EntryPoint): Pair[] {
  const resolved = (one: Declared) =>
    one.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(one) : one
  return checker.getExportsOfModule(entry.old).map((exported) => {
    const path = `${entry.name}: ${exported.name}`
    const kept = checker.getMemberInModuleExports(entry.now, exported.name)
    if (kept === undefined) throw new Error(`${path} is no longer exported`)
    const [old, now] = [exported, kept]
      .map(resolved)
      .map((one) =>
        one.flags & SymbolFlags.Type
          ? checker.getDeclaredTypeOfSymbol(one)
          : checker.getTypeOfSymbol(one),
      )
    return { path, old, now }
  })
}

/** A mock of a function has the type of its last overload. */
function resultOf(checker: Checker, type: Type): Type | undefined {
  const last = checker.getSignaturesOfType(type, SignatureKind.Call).at(-1)
  return last && checker.getReturnTypeOfSignature(last)
}

function casesOf(type: Type): readonly Type[] {
  const cases = type.isUnionType() ? type.getTypes() : [type]
  return cases.filter(({ flags }) => flags & (TypeFlags.Object | TypeFlags.Intersection))
}

/** Prefers a case that accepts the old one, and then the one with the most similar members. */
function closestCase(checker: Checker, old: Type, union: Type): Type | undefined {
  const cases = casesOf(union)
  if (cases.length < 2) return cases[0]
  const labelsOf = (type: Type) =>
    [...membersOf(checker, type)].map(([name, member]) => {
      const value = checker.getTypeOfSymbol(member)
      return value?.isLiteralType() ? `${name}=${value.value}` : name
    })
  const labels = new Set(labelsOf(old))
  const distance = (one: Type) => labels.symmetricDifference(new Set(labelsOf(one))).size
  return (
    cases.find((one) => checker.isTypeAssignableTo(old, one)) ??
    cases.toSorted((a, b) => distance(a) - distance(b))[0]
  )
}

/** The name of a member whose key is a symbol ends in a number that differs between releases. */
function membersOf(checker: Checker, type: Type): Map<string, Declared> {
  return new Map(
    checker.getPropertiesOfType(type).map((one) => [one.name.replace(/@\d+$/, ''), one]),
  )
}

function isRequired(member: Declared | undefined): boolean {
  return member !== undefined && !(member.flags & SymbolFlags.Optional)
}
