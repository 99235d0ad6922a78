// Writes TypeDoc's types the way a user thinks of them, without the generics that only serve inference.
import type { DeclarationReflection, SignatureReflection, SomeType } from 'typedoc';
import { PLAIN_NAMES } from './api-layout.ts';

/** A reader only cares about the first argument of these. */
const WRAPPERS = ['NoInfer', 'Readonly', 'Awaited', 'Exclude', 'NonNullable'];

export const nameOf = ({ name, flags }: Pick<DeclarationReflection, 'name' | 'flags'>, isOptional = flags.isOptional) =>
  `${flags.isRest ? '...' : ''}${name}${isOptional ? '?' : ''}`;

export function parametersOf({ parameters = [] }: SignatureReflection): string[] {
  return parameters
    .filter(({ name }) => name !== 'this')
    .map((one) => `${nameOf(one, one.flags.isOptional || one.defaultValue !== undefined)}: ${textOf(one.type, true)}`);
}

const arrowOf = (signature: SignatureReflection) =>
  `(${parametersOf(signature).join(', ')}) => ${textOf(signature.type)}`;

/** The type of a property or a method. */
export const textOfMember = ({ signatures, type, flags }: DeclarationReflection): string =>
  signatures?.[0] ? arrowOf(signatures[0]) : textOf(type, flags.isOptional);

function joined(types: SomeType[], separator: string): string {
  const texts = [...new Set(types.map((type) => textOf(type)))];
  return texts.map((text) => (texts.length > 1 && text.startsWith('(') ? `(${text})` : text)).join(separator);
}

export function textOf(type: SomeType | undefined, isOptional = false): string {
  const isNot = (name: string) => (one: SomeType) => textOf(one) !== name;
  switch (type?.type) {
    case undefined:
      return 'unknown';
    case 'reference': {
      const { name, typeArguments = [] } = type;
      if (WRAPPERS.includes(name)) return textOf(typeArguments[0]);
      const isGeneric = typeArguments.length > 0 && (type.package === 'typescript' || name === 'Partial');
      return isGeneric ? `${name}<${typeArguments.map((one) => textOf(one)).join(', ')}>` : (PLAIN_NAMES[name] ?? name);
    }
    case 'union':
      return joined(isOptional ? type.types.filter(isNot('undefined')) : type.types, ' | ');
    case 'intersection':
      return joined(type.types.filter(isNot('unknown')), ' & ');
    // Our conditional types have the ordinary case first.
    case 'conditional':
      return textOf(type.trueType);
    case 'typeOperator':
      return type.operator === 'readonly' ? textOf(type.target) : type.toString();
    case 'array':
      return textOf(type.elementType).replace(/^[^{].* .*/, '($&)') + '[]';
    case 'mapped':
      return `Record<string, ${textOf(type.templateType)}>`;
    case 'reflection': {
      const { signatures, children = [] } = type.declaration;
      if (signatures?.[0]) return arrowOf(signatures[0]);
      // Members with comments are listed below the type.
      const members = children.map((one) => (one.comment ? nameOf(one) : `${nameOf(one)}: ${textOfMember(one)}`));
      return members.length > 0 ? `{ ${members.join(', ')} }` : 'object';
    }
    default:
      return type.toString().replaceAll('"', "'");
  }
}

/** The members of the object literals in a type. */
export function literalMembersOf(type: SomeType | undefined): DeclarationReflection[] {
  if (type?.type === 'reflection') return type.declaration.children ?? [];
  if (type?.type === 'union' || type?.type === 'intersection') return type.types.flatMap(literalMembersOf);
  if (type?.type === 'array') return literalMembersOf(type.elementType);
  if (type?.type === 'typeOperator') return literalMembersOf(type.target);
  return type?.type === 'reference' && type.package === 'typescript' ? literalMembersOf(type.typeArguments?.[0]) : [];
}
