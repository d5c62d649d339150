/** Turns the compiler's types into shapes. */

import { SyntaxKind, type ModifierLike } from "typescript/unstable/ast";
import {
  SignatureKind,
  SymbolFlags,
  TypeFlags,
  type Checker,
  type Signature,
  type Symbol as TypeSymbol,
  type Type,
} from "typescript/unstable/sync";
import { ANY_KEY, ITEM, literal, memberName, oneOf, TAKES, withDefault, type Members, type Shape } from "./shape.ts";
import { isWiring } from "./wiring.ts";

/** The parts of a declaration that say who may use it, and whether it may be left out. */
interface Declaration {
  readonly modifiers?: readonly ModifierLike[];
  readonly questionToken?: unknown;
  readonly initializer?: unknown;
  readonly dotDotDotToken?: unknown;
}

export class TypeShapes {
  private readonly checker: Checker;
  /** By the compiler's id of the type. */
  private readonly names = new Map<number, string>();
  private readonly exported: ReadonlySet<number>;
  private readonly defined = new Map<string, Shape>();
  /** Types without a name that are being described. */
  private readonly open = new Set<number>();

  constructor(checker: Checker, exported: readonly (readonly [name: string, type: Type])[]) {
    this.checker = checker;
    this.exported = new Set(exported.map(([, { id }]) => id));
    // Of two names for one type, the one that it was declared with reads better in a finding.
    for (const [name, type] of exported) if (!type.isIntrinsicType()) this.name(type, declaredName(type) ?? name);
  }

  definitions(): Members {
    return Object.fromEntries([...this.defined].toSorted(([a], [b]) => (a < b ? -1 : 1)));
  }

  ofSymbol(symbol: TypeSymbol): Shape {
    return this.of(this.checker.getTypeOfSymbol(symbol));
  }

  of(type: Type | undefined): Shape {
    if (type === undefined || type.isErrorType()) throw new Error("The sources have a type error: run npx tsc -b.");
    const plain = this.plain(type);
    if (plain !== null) return plain;
    const name = this.names.get(type.id) ?? this.name(type, declaredName(type));
    if (name === null) return this.inline(type);
    if (!this.defined.has(name)) {
      this.defined.set(name, "unknown");
      this.defined.set(name, this.structure(type));
    }
    return `@${name}`;
  }

  private name(type: Type, wanted: string | null): string | null {
    if (wanted === null || this.names.has(type.id)) return this.names.get(type.id) ?? null;
    const taken = new Set(this.names.values());
    let name = wanted;
    for (let number = 2; taken.has(name); number += 1) name = `${wanted}${number}`;
    this.names.set(type.id, name);
    return name;
  }

  /** The shape of a type whose members are not described; null: they are. */
  private plain(type: Type): Shape | null {
    const { checker } = this;
    if (type.flags & (TypeFlags.Any | TypeFlags.Unknown | TypeFlags.Void)) return "unknown";
    if (type.flags & TypeFlags.Boolean) return "boolean";
    if (type.isLiteralType()) return literal(type.value);
    if (type.isIntrinsicType()) return type.intrinsicName;
    if (type.isTemplateLiteralType()) return "string";
    if (type.flags & TypeFlags.Instantiable) return "generic";
    if (!type.isObjectType()) return null;
    const parts = type.isTypeReference() ? checker.getTypeArguments(type) : [];
    if (checker.isArrayType(type)) return { [ITEM]: this.of(parts[0]) };
    if (checker.isTupleType(type)) return { [ITEM]: oneOf(parts.map((part) => this.of(part))) };
    const symbol = type.getSymbol();
    if (symbol === undefined || !(symbol.flags & (SymbolFlags.Class | SymbolFlags.Interface))) return null;
    if (isForeign(symbol)) {
      if (!/^(Promise|\w*Map|\w*Set|\w*Generator|\w*Itera\w+)$/.test(symbol.name)) return symbol.name;
      const part = symbol.name.endsWith("Map") ? parts[1] : parts[0];
      return { [`(${symbol.name.replace("Readonly", "")})`]: this.of(part) };
    }
    // A class that no entry exports is a part of the inside, which a member merely hands on.
    const isInside = symbol.flags & SymbolFlags.Class && type.isClassOrInterface() && !this.exported.has(type.id);
    return isInside ? "object" : null;
  }

  private inline(type: Type): Shape {
    if (this.open.has(type.id)) return "unknown";
    this.open.add(type.id);
    const shape = this.structure(type);
    this.open.delete(type.id);
    return shape;
  }

  private structure(type: Type): Shape {
    const { checker } = this;
    if (type.isUnionType()) return this.union(type.getTypes());
    const branded = type.isIntersectionType() && type.getTypes().find((part) => part.isIntrinsicType());
    if (branded) return this.of(branded);
    const members: Record<string, Shape> = {};
    const calls = checker.getSignaturesOfType(type, SignatureKind.Call).map((each) => this.signature(each));
    const constructors = checker.getSignaturesOfType(type, SignatureKind.Construct);
    if (constructors.length > 0) members["(new)"] = oneOf(constructors.map((each) => this.signature(each)));
    for (const { valueType } of checker.getIndexInfosOfType(type)) members[ANY_KEY] = this.of(valueType);
    const owner = this.names.get(type.id) ?? type.getSymbol()?.name ?? "";
    for (const property of checker.getPropertiesOfType(type)) {
      if (!isOffered(property) || isWiring(owner, property.name)) continue;
      const isOptional = (property.flags & SymbolFlags.Optional) !== 0;
      const shape = this.given(checker.getTypeOfSymbol(property), isOptional);
      const name = property.name.replace(/^__@(\w+)@\d+$/, "Symbol.$1");
      members[memberName(name, isOptional)] = isOptional ? withDefault(shape, this.defaultOf(property)) : shape;
    }
    if (calls.length === 0) return members;
    return Object.keys(members).length === 0 ? oneOf(calls) : { ...members, "(call)": oneOf(calls) };
  }

  private union(types: readonly Type[]): Shape {
    const shapes = types.map((each) => this.of(each));
    if (!shapes.includes("true") || !shapes.includes("false")) return oneOf(shapes);
    return oneOf(["boolean", ...shapes.filter((shape) => shape !== "true" && shape !== "false")]);
  }

  /** The type of a member or parameter, without the `undefined` that comes from its being optional. */
  private given(type: Type | undefined, isOptional: boolean): Shape {
    if (!isOptional || type?.isUnionType() !== true) return this.of(type);
    const parts = type.getTypes().filter(({ flags }) => !(flags & TypeFlags.Undefined));
    const hasNull = parts.some(({ flags }) => flags & TypeFlags.Null);
    return hasNull ? this.union(parts) : this.of(this.checker.getNonNullableType(type));
  }

  private signature(signature: Signature): Members {
    const parameters = signature.getParameters().map((parameter, at) => {
      const { questionToken, initializer, dotDotDotToken } = declarationOf(parameter);
      const isOptional = (questionToken ?? initializer ?? dotDotDotToken) !== undefined;
      const shape = this.given(this.checker.getTypeOfSymbol(parameter), isOptional);
      return [memberName(`parameter ${at + 1}`, isOptional), shape] as const;
    });
    return {
      [TAKES]: Object.fromEntries(parameters),
      "(result)": this.of(this.checker.getReturnTypeOfSignature(signature)),
    };
  }

  /** An option's default, where its comment gives one as a number or a boolean: "Default 10,000." */
  private defaultOf(property: TypeSymbol): string | undefined {
    const comment = this.checker.getDocumentationCommentOfSymbol(property);
    return /Default:?\s(\d[\d,]*|true|false)(\.(\s|$)|$)/.exec(comment)?.[1]?.replaceAll(",", "");
  }
}

/** null: the type has no name, or one that stands for several types. */
function declaredName(type: Type): string | null {
  const alias = type.getAliasSymbol();
  if (alias !== undefined) return type.getAliasTypeArguments().length === 0 ? alias.name : null;
  return type.isClassOrInterface() ? (type.getSymbol()?.name ?? null) : null;
}

function isForeign({ declarations: [first] }: TypeSymbol): boolean {
  return first !== undefined && /\/node_modules\/|^bundled:/.test(first.path);
}

function declarationOf({ declarations: [first] }: TypeSymbol): Declaration {
  return (first?.resolve() ?? {}) as Declaration;
}

/** Not what is private, and not what is inherited from a class of the platform, such as `Error`. */
function isOffered(property: TypeSymbol): boolean {
  if (property.flags & SymbolFlags.Prototype || property.name.includes("#") || isForeign(property)) return false;
  const { modifiers = [] } = declarationOf(property);
  return !modifiers.some(({ kind }) => kind === SyntaxKind.PrivateKeyword || kind === SyntaxKind.ProtectedKeyword);
}
