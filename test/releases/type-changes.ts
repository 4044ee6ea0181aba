/**
 * Walks the exports of two releases side by side, with the compiler's own view of their types.
 *
 * A program may both read and produce a value of any type that it can reach: a wrapper reads the
 * arguments of our methods, a double produces their results, and a variable that was inferred from
 * a result is assigned again. So a type may become neither wider nor narrower. The compiler cannot
 * judge that by one assignment, because it takes two copies of a class with private members or of
 * a conditional type to be unrelated, and compares the parameters of methods loosely.
 */
import {
  type Checker,
  type ConditionalType,
  type Symbol as Declared,
  type Signature,
  SignatureKind,
  SymbolFlags,
  type Type,
  TypeFlags,
} from 'typescript/unstable/sync'
import {
  casesOf,
  closest,
  defaultOf,
  isOptionalParameter,
  isReadonly,
  isRequired,
  labelsOf,
  membersOf,
} from './type-parts.ts'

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

export interface Scope {
  /** Tells the files of the old release from those of Node.js and of libraries. */
  isOurs(file: string): boolean
  /** The walk stops at such a type, so a public type inside it is compared under another path. */
  isInternal(pathOrName: string): boolean
}

const STRUCTURED = TypeFlags.Object | TypeFlags.Intersection
/** The compiler evaluates these types only once it has their type arguments. */
const DEFERRED = TypeFlags.IndexedAccess | TypeFlags.Index
/** A generic method may return a new type each time, so the walk needs a bound. */
const MAX_CALLS_IN_PATH = 6
/** The constraint of a type parameter may become wider. */
const WIDER_CONSTRAINT = /^\S+ \S*<\w+>\S* (can now be|is now optional|was .*, and is unknown$)/

export class TypeComparison {
  readonly #checker: Checker
  readonly #scope: Scope
  readonly #pending: Pair[] = []
  readonly #constraints: Pair[] = []
  readonly #seen = new Set<string>()
  readonly #changes = new Set<string>()

  constructor(checker: Checker, scope: Scope) {
    this.#checker = checker
    this.#scope = scope
  }

  /**
   * Lists the changes that break a use, and names each type by its shortest path. In a path, `()`
   * is a result, `(name)` an argument, and `<T>` the constraint of a type parameter.
   */
  compare(entries: readonly EntryPoint[]): { changes: string[]; typesCount: number } {
    for (const entry of entries) this.#exports(entry)
    for (let pair = this.#next(); pair !== undefined; pair = this.#next()) {
      const { path, old, now } = pair
      if (old === undefined || now === undefined || old.id === now.id) continue
      if ([path, old.getSymbol()?.name ?? ''].some((one) => this.#scope.isInternal(one))) continue
      // Unrelated members share types such as `string`, and each of them has to be reported.
      if (old.flags & now.flags & (STRUCTURED | TypeFlags.Conditional | TypeFlags.TypeParameter)) {
        if (this.#seen.has(`${old.id} ${now.id}`)) continue
        this.#seen.add(`${old.id} ${now.id}`)
      }
      this.#types(path, old, now)
    }
    const changes = [...this.#changes].filter((change) => !WIDER_CONSTRAINT.test(change))
    return { changes: changes.sort(), typesCount: this.#seen.size }
  }

  /** Constraints come last, because each type is compared once and their rule is more lenient. */
  #next(): Pair | undefined {
    return this.#pending.shift() ?? this.#constraints.shift()
  }

  #follow(path: string, old: Type | undefined, now: Type | undefined): void {
    this.#pending.push({ path, old, now })
  }

  #followEach(path: string, old: readonly Type[], now: readonly Type[]): void {
    for (const [at, one] of old.entries()) this.#follow(path, one, now[at])
  }

  #exports(entry: EntryPoint): void {
    const checker = this.#checker
    const resolved = (one: Declared) =>
      one.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(one) : one
    const kept = new Map(checker.getExportsOfModule(entry.now).map((one) => [one.name, one]))
    for (const exported of checker.getExportsOfModule(entry.old)) {
      const path = `${entry.name}: ${exported.name}`
      const old = resolved(exported)
      const found = kept.get(exported.name)
      const now = found && resolved(found)
      for (const meaning of [SymbolFlags.Type, SymbolFlags.Value]) {
        if (!(old.flags & meaning)) continue
        if (now === undefined || !(now.flags & meaning)) this.#changes.add(`${path} is gone`)
        else if (meaning === SymbolFlags.Value)
          this.#follow(path, checker.getTypeOfSymbol(old), checker.getTypeOfSymbol(now))
        else
          this.#follow(
            path,
            checker.getDeclaredTypeOfSymbol(old),
            checker.getDeclaredTypeOfSymbol(now),
          )
      }
    }
  }

  #types(path: string, old: Type, now: Type): void {
    const checker = this.#checker
    const both = old.flags & now.flags
    if (old.isTypeParameter() && now.isTypeParameter()) {
      const [bound, boundNow] = [old, now].map(
        (one) => checker.getConstraintOfTypeParameter(one) ?? checker.getUnknownType(),
      )
      this.#constraints.push({
        path: `${path}<${checker.typeToString(old)}>`,
        old: bound,
        now: boundNow,
      })
    } else if (now.isTypeParameter())
      this.#follow(path, old, defaultOf(checker, now) ?? checker.getUnknownType())
    else if (old.isUnionType() || now.isUnionType()) this.#unions(path, old, now)
    else if (old.flags & STRUCTURED && now.flags & STRUCTURED) this.#objects(path, old, now)
    else if (old.isConditionalType() && now.isConditionalType()) this.#branches(path, old, now)
    else if (old.isSubstitutionType() && now.isSubstitutionType())
      this.#follow(path, old.getBaseType(), now.getBaseType())
    else if (!(both & DEFERRED)) {
      const [text, textNow] = [old, now].map((one) => checker.typeToString(one))
      if (text !== textNow) this.#changes.add(`${path} was ${text}, and is ${textNow}`)
    }
  }

  /** An alias may be recursive, so its declaration stands for all of its instances. */
  #branches(path: string, old: ConditionalType, now: ConditionalType): void {
    const [declared, declaredNow] = [old, now].map((one) => {
      const alias = one.getAliasSymbol()
      return alias && this.#checker.getDeclaredTypeOfSymbol(alias)
    })
    if (declared && declaredNow && declared.id !== old.id) {
      this.#followEach(path, old.getAliasTypeArguments(), now.getAliasTypeArguments())
      this.#follow(path, declared, declaredNow)
    } else {
      this.#follow(path, old.getTrueType(), now.getTrueType())
      this.#follow(path, old.getFalseType(), now.getFalseType())
    }
  }

  #unions(path: string, old: Type, now: Type): void {
    const checker = this.#checker
    const [before, after] = [casesOf(old), casesOf(now)]
    const added = new Set(after.filter((one) => !before.some(({ id }) => id === one.id)))
    for (const one of before.filter(({ id }) => !after.some((kept) => kept.id === id))) {
      const alike = [...added].filter(
        (other) =>
          other.isTypeParameter() ||
          (one.flags & STRUCTURED ? other.flags & STRUCTURED : other.flags === one.flags),
      )
      const kept = closest(one, alike, (type) => labelsOf(checker, type))
      if (kept === undefined)
        this.#changes.add(`${path} can no longer be ${checker.typeToString(one)}`)
      else added.delete(kept)
      this.#follow(path, one, kept)
    }
    for (const one of added) this.#changes.add(`${path} can now be ${checker.typeToString(one)}`)
  }

  #objects(path: string, old: Type, now: Type): void {
    const checker = this.#checker
    if (old.isTypeReference() && now.isTypeReference()) {
      const [target, targetNow] = [old.getTarget(), now.getTarget()]
      const [given, givenNow] = [checker.getTypeArguments(old), checker.getTypeArguments(now)]
      const isSame =
        target.id === targetNow.id ||
        (!checker.isTupleType(old) &&
          target.getSymbol()?.name === targetNow.getSymbol()?.name &&
          given.length === givenNow.length)
      // A generic method returns a new instance each time, so the declaration stands for them all.
      if (isSame && target.id !== old.id) {
        this.#followEach(path, given, givenNow)
        this.#follow(path, target, targetNow)
        return
      }
    }
    if (path.split('(').length - 1 > MAX_CALLS_IN_PATH) return
    this.#members(path, old, now)
    const [value, valueNow] = [old, now].map(
      (one) => checker.getIndexInfosOfType(one)[0]?.valueType,
    )
    if (value !== undefined && valueNow === undefined) this.#changes.add(`${path}[] is gone`)
    this.#follow(`${path}[]`, value, valueNow)
    for (const kind of [SignatureKind.Call, SignatureKind.Construct])
      this.#overloads(
        path,
        checker.getSignaturesOfType(old, kind),
        checker.getSignaturesOfType(now, kind),
      )
  }

  #members(path: string, old: Type, now: Type): void {
    const [before, after] = [membersOf(this.#checker, old), membersOf(this.#checker, now)]
    // No double can stand for a class with private members, or for its constructor.
    const isNominal = [...before.keys()].some((name) => name.includes('#') || name === 'prototype')
    for (const name of new Set([...before.keys(), ...after.keys()])) {
      if (name.includes('#')) continue
      const [known, member] = [before.get(name), after.get(name)]
      if (member === undefined) this.#changes.add(`${path}.${name} is gone`)
      else if (!isNominal && isRequired(member) && !isRequired(known))
        this.#changes.add(`${path}.${name} is now required`)
      else if (isRequired(known) && !isRequired(member))
        this.#changes.add(`${path}.${name} is now optional`)
      else if (known?.declarations.every((one) => this.#scope.isOurs(one.path))) {
        if (!isReadonly(known) && isReadonly(member))
          this.#changes.add(`${path}.${name} is now read-only`)
        const [type, typeNow] = this.#checker.getTypeOfSymbol([known, member])
        this.#follow(`${path}.${name}`, type, typeNow)
      }
    }
  }

  #overloads(path: string, old: readonly Signature[], now: readonly Signature[]): void {
    if (now.length < old.length) {
      this.#changes.add(`${path} has lost a signature`)
      return
    }
    // A double of a method has to satisfy every overload, but a mock of a function only the last.
    if (now.length > old.length && /[.(]/.test(path))
      this.#changes.add(`${path} has a new signature`)
    const labels = (one: Signature) =>
      this.#checker
        .getTypeOfSymbol(one.getParameters())
        .flatMap((type) => (type ? labelsOf(this.#checker, type) : []))
    for (const [at, one] of old.entries()) {
      const isInPlace = old.length === now.length || at === old.length - 1
      const kept = isInPlace ? now.at(at - old.length) : closest(one, now, labels)
      if (kept !== undefined) this.#signatures(path, one, kept)
    }
  }

  #signatures(path: string, old: Signature, now: Signature): void {
    const checker = this.#checker
    const [before, after] = [old.getParameters(), now.getParameters()]
    for (const { name } of before.slice(after.length)) this.#changes.add(`${path}(${name}) is gone`)
    for (const [at, parameter] of after.entries()) {
      const known = before[at]
      if (known !== undefined)
        this.#follow(
          `${path}(${known.name})`,
          checker.getParameterType(old, at),
          checker.getParameterType(now, at),
        )
      if (!isOptionalParameter(parameter) && (known === undefined || isOptionalParameter(known)))
        this.#changes.add(`${path}(${parameter.name}) is now required`)
    }
    this.#follow(
      `${path}()`,
      checker.getReturnTypeOfSignature(old),
      checker.getReturnTypeOfSignature(now),
    )
  }
}
