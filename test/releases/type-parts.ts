/** Takes the compiler's types apart, in ways that give the same result for two copies of a type. */
import { ModifierFlags } from 'typescript/unstable/ast'
import { isParameterDeclaration, isTypeParameterDeclaration } from 'typescript/unstable/ast/is'
import {
  type Checker,
  type Symbol as Declared,
  SymbolFlags,
  type Type,
  TypeFlags,
} from 'typescript/unstable/sync'

/** The compiler's `CheckFlags.Readonly`, which it sets on the members of mapped types. */
const READONLY_CHECK_FLAG = 8

export function casesOf(type: Type): readonly Type[] {
  return type.isUnionType() ? type.getTypes() : [type]
}

/** The name of a member whose key is a symbol ends in a number that differs between releases. */
export function membersOf(checker: Checker, type: Type): Map<string, Declared> {
  return new Map(
    checker.getPropertiesOfType(type).map((one) => [one.name.replace(/@\d+$/, ''), one]),
  )
}

export function defaultOf(checker: Checker, parameter: Type): Type | undefined {
  const node = parameter.getSymbol()?.declarations[0]?.resolve()
  const given = node && isTypeParameterDeclaration(node) ? node.defaultType : undefined
  return given && checker.getTypeFromTypeNode(given)
}

export function isRequired(member: Declared | undefined): boolean {
  return member !== undefined && !(member.flags & SymbolFlags.Optional)
}

export function isReadonly(member: Declared): boolean {
  if (member.flags & SymbolFlags.Accessor) return !(member.flags & SymbolFlags.SetAccessor)
  if (member.checkFlags & READONLY_CHECK_FLAG) return true
  const node = member.valueDeclaration?.resolve()
  return (
    node !== undefined &&
    'modifierFlags' in node &&
    (Number(node.modifierFlags) & ModifierFlags.Readonly) !== 0
  )
}

export function isOptionalParameter(parameter: Declared): boolean {
  const node = parameter.valueDeclaration?.resolve()
  if (node === undefined || !isParameterDeclaration(node)) return false
  return (node.questionToken ?? node.initializer ?? node.dotDotDotToken) !== undefined
}

/** Returns words by which to recognise a type: its text, its members and their literal values. */
export function labelsOf(checker: Checker, type: Type): string[] {
  const members =
    type.flags & (TypeFlags.Object | TypeFlags.Intersection) ? [...membersOf(checker, type)] : []
  const values = members.length > 0 ? checker.getTypeOfSymbol(members.map(([, one]) => one)) : []
  const labels = members.map(([name], at) => {
    const value = values[at]
    return value?.isLiteralType() ? `${name}=${value.value}` : name
  })
  return [checker.typeToString(type), ...labels]
}

/** Returns the candidate that has most of the wanted labels, and among those the fewest others. */
export function closest<T>(
  wanted: T,
  candidates: readonly T[],
  labels: (one: T) => string[],
): T | undefined {
  if (candidates.length < 2) return candidates[0]
  const own = new Set(labels(wanted))
  const ranked = candidates.map((one) => {
    const theirs = new Set(labels(one))
    return { one, missing: own.difference(theirs).size, size: theirs.size }
  })
  return ranked.sort((a, b) => a.missing - b.missing || a.size - b.size)[0]?.one
}
