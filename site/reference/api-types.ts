// Writes TypeDoc's types the way a user thinks of them, without the generics that only serve inference.
import type { DeclarationReflection, SignatureReflection, SomeType } from 'typedoc';
import { PLAIN_NAMES, PLAIN_PARAMETERS } from './api-layout.ts';

/** A reader only cares about the first argument of these. */
const WRAPPERS = ['NoInfer', 'Readonly', 'Awaited', 'Exclude', 'NonNullable'];

export const nameOf = ({ name, flags }: Pick<DeclarationReflection, 'name' | 'flags'>, isOptional = flags.isOptional) =>
  `${flags.isRest ? '...' : ''}${name}${isOptional ? '?' : ''}`;

export function parametersOf({ parameters = [] }: SignatureReflection): string[] {
  return parameters
    .filter(({ name }) => name !== 'this')
    .map((one) => {
      const isOptional = one.flags.isOptional || one.defaultValue !== undefined;
      return `${nameOf(one, isOptional)}: ${textOf(one.type, isOptional)}`;
    });
}

const arrowOf = (signature: SignatureReflection) =>
  `(${parametersOf(signature).join(', ')}) => ${textOf(signature.type)}`;

/** The type of a property or a method. */
export const textOfMember = ({ signatures, type, flags }: DeclarationReflection): string =>
  signatures?.[0] ? arrowOf(signatures[0]) : textOf(type, flags.isOptional);

/** Adds parentheses if the type has one of these operators outside any brackets. */
function grouped(text: string, operators: RegExp): string {
  const innermost = /\([^()]*\)|\{[^{}]*\}|<[^<>]*>/g;
  let outer = text.replaceAll('=>', '=');
  while (outer.search(innermost) >= 0) outer = outer.replaceAll(innermost, '');
  return operators.test(outer) ? `(${text})` : text;
}

function joined(types: SomeType[], separator: '|' | '&', without?: string): string {
  const texts = [...new Set(types.map((type) => textOf(type)))].filter((text) => text !== without);
  if (texts.length <= 1) return texts[0] ?? without ?? 'never';
  return texts.map((text) => grouped(text, separator === '|' ? /=/ : /[=|]/)).join(` ${separator} `);
}

/** Leaves out the types of members that are listed below it, or that would make it too long. */
function textOfLiteral(all: DeclarationReflection[]): string {
  const members = all.filter((one) => !['undefined', 'never'].includes(textOfMember(one)));
  const isShort = (one: DeclarationReflection) => !one.comment && textOfMember(one).length <= 60;
  const texts = members.map((one) => (isShort(one) ? `${nameOf(one)}: ${textOfMember(one)}` : nameOf(one)));
  if (members.length === 0) return 'object';
  return members.length > 6 ? '{ ... }' : `{ ${texts.join(', ')} }`;
}

export function textOf(type: SomeType | undefined, isOptional = false): string {
  if (!type) return 'unknown';
  if (type.type === 'reference') {
    const { name, typeArguments = [] } = type;
    if (type.refersToTypeParameter) return PLAIN_PARAMETERS[name] ?? name;
    if (WRAPPERS.includes(name)) return textOf(typeArguments[0]);
    // This only tells the compiler that some properties are absent.
    if (/^Partial<Record<.*, undefined>>$/.test(type.toString())) return 'unknown';
    const isBuiltIn = typeArguments.length > 0 && type.package === 'typescript';
    return isBuiltIn ? `${name}<${typeArguments.map((one) => textOf(one)).join(', ')}>` : (PLAIN_NAMES[name] ?? name);
  }
  if (type.type === 'union') return joined(type.types, '|', isOptional ? 'undefined' : undefined);
  if (type.type === 'intersection') return joined(type.types, '&', 'unknown');
  // Our conditional types have the ordinary case first.
  if (type.type === 'conditional') return textOf(type.trueType);
  if (type.type === 'typeOperator' && type.operator === 'readonly') return textOf(type.target);
  if (type.type === 'array') return `${grouped(textOf(type.elementType), /[=|&]/)}[]`;
  if (type.type === 'mapped') return `Record<string, ${textOf(type.templateType)}>`;
  if (type.type === 'indexedAccess' && type.indexType.type === 'reference') return textOf(type.objectType);
  if (type.type !== 'reflection') return type.toString().replaceAll('"', "'");
  const { signatures, children = [] } = type.declaration;
  return signatures?.[0] ? arrowOf(signatures[0]) : textOfLiteral(children);
}

/** The members of the object literals in a type. */
export function literalMembersOf(type: SomeType | undefined): DeclarationReflection[] {
  if (type?.type === 'reflection') return type.declaration.children ?? [];
  if (type?.type === 'union' || type?.type === 'intersection') return type.types.flatMap(literalMembersOf);
  if (type?.type === 'array') return literalMembersOf(type.elementType);
  if (type?.type === 'typeOperator') return literalMembersOf(type.target);
  return type?.type === 'reference' && type.package === 'typescript' ? literalMembersOf(type.typeArguments?.[0]) : [];
}
