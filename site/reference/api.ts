// Generates the API reference. TypeDoc reads the exports and their comments, and this file lays them out.
import { fileURLToPath } from 'node:url';
import {
  Application,
  type Comment,
  type CommentDisplayPart,
  type DeclarationReflection,
  ReflectionKind,
  type SignatureReflection,
  TSConfigReader,
} from 'typedoc';
import { headingsOf } from '../pages.ts';
import { type ApiPage, ENTRY_POINTS, type EntryPoint, FIRST_MEMBERS, OPAQUE, SHARED } from './api-layout.ts';
import { literalMembersOf, nameOf, parametersOf, textOf, textOfMember } from './api-types.ts';
import { block, code, page as pageOf } from './text.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

interface Api {
  /** By name. If a value and a type share a name, this has the type. */
  declarations: Map<string, DeclarationReflection>;
  /** `all` includes what comes from `export *`, and `named` does not. */
  exports: Map<EntryPoint, { all: string[]; named: string[] }>;
}

async function readApi(): Promise<Api> {
  const entryPoints = ENTRY_POINTS.map(({ entryPoint }) => ROOT + entryPoint);
  const app = await Application.bootstrap(
    {
      entryPoints,
      tsconfig: `${ROOT}tsconfig.json`,
      readme: 'none',
      sort: ['source-order'],
      skipErrorChecking: true,
      excludeExternals: true,
      excludeInternal: true,
      logLevel: 'Error',
    },
    [new TSConfigReader()],
  );
  // Otherwise, the compiler would read every test and benchmark.
  app.options.setCompilerOptions(entryPoints, app.options.getCompilerOptions(app.logger), undefined);
  const entries = app.getEntryPoints() ?? [];
  const all = (app.converter.convert(entries).children ?? []).flatMap(({ children = [] }) => children);
  const declarations = new Map<string, DeclarationReflection>();
  for (const one of all)
    if (!one.isReference() && !(declarations.has(one.name) && one.kindOf(ReflectionKind.Variable)))
      declarations.set(one.name, one);
  const exports = ENTRY_POINTS.map((page) => {
    const entry = entries.find(({ sourceFile }) => sourceFile.fileName === ROOT + page.entryPoint);
    const checker = entry?.program.getTypeChecker();
    const module = entry && checker?.getSymbolAtLocation(entry.sourceFile);
    if (!checker || !module) throw new Error(`TypeDoc could not read ${page.entryPoint}`);
    const names = checker.getExportsOfModule(module).map(({ name }) => name);
    return [page, { all: names, named: names.filter((name) => module.exports?.has(name as never)) }] as const;
  });
  return { declarations, exports: new Map(exports) };
}

const paragraphs = (...texts: (string | false | undefined)[]) => texts.filter(Boolean).join('\n\n');
/** A link to an export. `resolveLinks` completes it once every export has a page. */
const link = (name: string) => `[${code(name)}](api:${name})`;

const linksOf = (text: string) => [...text.matchAll(/\]\(api:(\w+)/g)].map(([, name = '']) => name);

const markdownOf = (parts: readonly CommentDisplayPart[] = []) =>
  parts
    .map((part) => (part.kind === 'inline-tag' ? link(part.text.trim()) : part.text))
    .join('')
    .trim();
/** TypeDoc puts a value that is not marked as code into a code block. */
const tagOf = (comment: Comment | undefined, tag: `@${string}`) =>
  markdownOf(comment?.getTag(tag)?.content).replace(/^```ts\n([^]*)\n```$/, '$1');
const examplesOf = (comment: Comment | undefined) =>
  paragraphs(...(comment?.getTags('@example') ?? []).map(({ content }) => markdownOf(content)));

const signaturesOf = (one: DeclarationReflection): SignatureReflection[] =>
  one.children?.find((child) => child.kindOf(ReflectionKind.Constructor))?.signatures ??
  one.signatures ??
  (one.type?.type === 'reflection' ? (one.type.declaration.signatures ?? []) : []);
const commentOf = (one: DeclarationReflection) =>
  one.comment ?? signaturesOf(one).find(({ comment }) => comment)?.comment;

/** Lays out exports. It remembers which types it has described, so that each appears once. */
class Writer {
  readonly described = new Set<string>();
  readonly #declarations: Api['declarations'];

  constructor(declarations: Api['declarations']) {
    this.#declarations = declarations;
  }

  /** Links to the exported types that the text of a type mentions. */
  #linksIn(type: string, except: string[], start = 'See'): string {
    const names = new Set(type.replaceAll(/'[^']*'/g, '').match(/\b[A-Z]\w+/g));
    const known = [...names].filter((name) => this.#declarations.has(name) && !except.includes(name));
    return known.length > 0 ? `${start} ${known.map(link).join(', ')}.` : '';
  }

  /** Follows a type such as `Publisher['cancel']` to the member that it names. */
  #originOf(member: DeclarationReflection): DeclarationReflection {
    const owner = member.type?.type === 'indexedAccess' && this.#declarations.get(textOf(member.type.objectType));
    return (owner ? owner.children?.find(({ name }) => name === member.name) : undefined) ?? member;
  }

  #members(members: DeclarationReflection[]): string {
    const items = members.map((given) => {
      const member = this.#originOf(given);
      const comment = commentOf(given) ?? commentOf(member);
      const type = textOfMember(member);
      const isLink = this.#declarations.has(type);
      const byDefault = tagOf(comment, '@defaultValue').replace(/\.$/, '');
      const head = `**${code(nameOf(given))}**: ${isLink ? link(type) : code(type)}`;
      const summary = markdownOf(comment?.summary);
      const links = !isLink && this.#linksIn(type, ['Kind', ...linksOf(summary)]);
      const notes = [byDefault && `Default: ${byDefault}.`, links].filter(Boolean).join(' ');
      // The default belongs to the first paragraph, unless that introduces a list.
      const [lead = '', ...rest] = summary.split('\n\n');
      const body = lead.endsWith(':') ? paragraphs(summary, notes) : paragraphs(`${lead} ${notes}`.trim(), ...rest);
      const parameters = signaturesOf(member)[0]?.parameters ?? [];
      const inner = [member, ...parameters].flatMap((one) => literalMembersOf(one.type)).filter(commentOf);
      const text = paragraphs(summary ? `${head}\\\n${body}` : head, examplesOf(comment), this.#members(inner));
      return `- ${text.replaceAll(/\n(?=.)/g, '\n  ')}`;
    });
    return [...new Set(items)].join('\n\n');
  }

  #membersOf(one: DeclarationReflection): string {
    if (OPAQUE.includes(one.name)) return '';
    const members = one.children ?? literalMembersOf(one.type).filter(commentOf);
    const isShown = (member: DeclarationReflection) =>
      !member.name.startsWith('~') &&
      !member.kindOf(ReflectionKind.Constructor) &&
      !(one.kindOf(ReflectionKind.Class) && !member.comment);
    const first = FIRST_MEMBERS[one.name] ?? [];
    // What a type inherits matters less than its own members.
    const rankOf = ({ name, flags }: DeclarationReflection) =>
      first.includes(name) ? first.indexOf(name) : first.length + Number(flags.isInherited);
    const base = SHARED.slice(SHARED.indexOf(one.name) + 1)
      .flatMap((name) => this.#declarations.get(name) ?? [])
      .find(({ children = [] }) => children.every(({ name }) => members.some((member) => member.name === name)));
    const shared = base?.children?.map((member) => this.#members([member])) ?? [];
    const own = members.filter((member) => isShown(member) && !shared.includes(this.#members([member])));
    return paragraphs(
      this.#members(own.toSorted((a, b) => rankOf(a) - rankOf(b))),
      base && `It also has the other properties of ${link(base.name)}.`,
    );
  }

  type(one: DeclarationReflection, heading = '###'): string {
    this.described.add(one.name);
    const comment = commentOf(one);
    const type = one.type && !OPAQUE.includes(one.name) ? textOf(one.type) : undefined;
    return paragraphs(
      `${heading} ${one.name}`,
      markdownOf(comment?.summary),
      type && `Type: ${code(type)}. ${this.#linksIn(type, [one.name])}`.trim(),
      examplesOf(comment),
      this.#membersOf(one),
    );
  }

  /** A function, a class or a constant, followed by its options. */
  value(one: DeclarationReflection): string {
    if (one.kindOf(ReflectionKind.TypeAlias | ReflectionKind.Interface)) return this.type(one);
    this.described.add(one.name);
    const isClass = one.kindOf(ReflectionKind.Class);
    const hasExample = ({ comment }: SignatureReflection) => comment?.getTag('@example') !== undefined;
    // The compiler needs the most specific overload first, but a reader needs the usual one, which is the last with an example.
    const signatures = [...new Set([...signaturesOf(one).filter(hasExample).toReversed(), ...signaturesOf(one)])];
    const calls = new Set(
      signatures.map((signature) => {
        const parameters = parametersOf(signature);
        const [start, end] = isClass ? [`new ${one.name}(`, ')'] : [`${one.name}(`, `): ${textOf(signature.type)}`];
        const line = start + parameters.join(', ') + end;
        return line.length <= 90 ? line : `${start}\n  ${parameters.join(',\n  ')}\n${end}`;
      }),
    );
    // An alias of a function has a comment of its own, which replaces those of the signatures.
    const isAlias = one.kindOf(ReflectionKind.Variable) && one.comment;
    const comments = [one.comment, ...(isAlias ? [] : signatures.map(({ comment }) => comment))];
    const texts = comments.flatMap((comment) => [
      markdownOf(comment?.summary),
      tagOf(comment, '@returns') && `Returns: ${tagOf(comment, '@returns')}`,
      tagOf(comment, '@throws') && `Throws: ${tagOf(comment, '@throws')}`,
      tagOf(comment, '@deprecated') && `Deprecated: ${tagOf(comment, '@deprecated')}`,
      examplesOf(comment),
    ]);
    const parameters = signatures.flatMap((signature) => signature.parameters ?? []);
    const explained = parameters.flatMap(({ name, comment }) =>
      comment ? `- **${code(name)}**: ${markdownOf(comment.summary).replaceAll('\n', '\n  ')}` : [],
    );
    const options = [...new Set(parameters.map(({ type }) => textOf(type, true)))]
      .filter((name) => /^\w+(Options|Definition)$/.test(name) && !this.described.has(name))
      .flatMap((name) => this.#declarations.get(name) ?? []);
    return paragraphs(
      `### ${one.name}`,
      calls.size > 0 && block('text', ...calls),
      ...new Set(texts),
      [...new Set(explained)].join('\n'),
      isClass && this.#membersOf(one),
      this.#linksIn([...calls].join(' '), [one.name, ...options.map(({ name }) => name)], 'Types:'),
      ...options.map((type) => this.type(type, '####')),
    );
  }
}

function resolveLinks(pages: { name: string; text: string }[]): Record<string, string> {
  // A heading that is a link only points to the description.
  const anchors = pages.map(({ name, text }) => ({
    name,
    all: new Map(headingsOf(text.replaceAll(/^#+ \[.*/gm, ''))),
  }));
  const resolve = (from: string) => (_: string, label: string, target: string) => {
    const [exported = ''] = target.split('.');
    const page = anchors.find(({ all }) => all.has(exported));
    return page ? `[${label}](${page.name === from ? '' : `${page.name}.md`}#${page.all.get(exported)})` : label;
  };
  return Object.fromEntries(
    pages.map(({ name, text }) => [
      `docs/reference/api/${name}.md`,
      text.replaceAll(/\[(`[^`]+`)\]\(api:([^)]+)\)/g, resolve(name)),
    ]),
  );
}

/** Returns the Markdown of each page by its path from the root of the repository. */
export async function apiPages(): Promise<Record<string, string>> {
  const { declarations, exports } = await readApi();
  const writer = new Writer(declarations);
  const declarationOf = (name: string) => {
    const found = declarations.get(name);
    if (!found) throw new Error(`${name} is not exported. Remove it from site/reference/api-layout.ts`);
    return found;
  };
  const entries = ENTRY_POINTS.map((entry) => ({
    entry,
    all: [] as string[],
    named: [] as string[],
    ...exports.get(entry),
  }));
  const entryOf = (name: string) =>
    (entries.find(({ named }) => named.includes(name)) ?? entries.find(({ all }) => all.includes(name)))?.entry;
  const drafts = ENTRY_POINTS.flatMap((entry) =>
    (entry.topics ?? [entry]).map((page) => ({
      entry,
      page,
      values: Object.entries(page.groups).flatMap(([title, names]) => [
        `## ${title}`,
        ...names.map((name) => writer.value(declarationOf(name))),
      ]),
      types: new Map<string, string>(),
    })),
  );

  // A type gets a section if an entry point exports it by name, or if another section links to it.
  const describe = (name: string, from?: (typeof drafts)[number]) => {
    const entry = entryOf(name);
    const home =
      drafts.find(({ page }) => page.types?.includes(name)) ??
      (from?.entry.topics && entry?.topics ? from : drafts.find((draft) => draft.entry === entry));
    const one = declarations.get(name);
    if (!home || !one || writer.described.has(name)) return;
    if (!one.kindOf(ReflectionKind.TypeAlias | ReflectionKind.Interface))
      throw new Error(`${name} has no place in the reference. Add it to site/reference/api-layout.ts`);
    const text = writer.type(one);
    home.types.set(name, text);
    for (const linked of linksOf(text)) describe(linked, home);
  };
  for (const draft of drafts) for (const name of linksOf(paragraphs(...draft.values))) describe(name, draft);
  for (const name of entries.flatMap(({ named }) => named)) describe(name);

  const bodyOf = ({ page, values, types }: (typeof drafts)[number]) => [
    Object.entries(page.groups)
      .map(([title, names]) => `- ${title}: ${names.map(link).join(', ')}`)
      .join('\n'),
    'A `?` marks an optional parameter or property. `Data` stands for the data of a kind, and `Result` for what its handler returns.',
    ...values,
    '## Types',
    ...[...types.values()].toSorted(),
  ];
  const indexOf = (entry: EntryPoint) => [
    (entry.topics ?? []).map(({ name, title }) => `- [${title}](${name}.md)`).join('\n'),
    ...drafts
      .filter((draft) => draft.entry === entry)
      .flatMap(({ values }) => paragraphs(...values).match(/^#+ .+/gm) ?? [])
      .map((heading) => heading.replace(/(?<=^#{3,} )\w+/, link)),
    '## Types',
    ...drafts
      .flatMap(({ types }) => [...types.keys()])
      .filter((name) => entryOf(name) === entry)
      .toSorted()
      .map((name) => `### ${link(name)}`),
  ];
  const write = ({ name, title }: ApiPage, ...blocks: (string | false)[]) => ({
    name,
    text: pageOf('the comments of the exports', title, ...blocks),
  });

  return resolveLinks(
    entries.flatMap(({ entry, all }) => {
      const own = drafts.filter((draft) => draft.entry === entry);
      const isHere = (name: string) => entries.find((other) => other.all.includes(name))?.entry === entry;
      const others = all.filter(
        (name) => !writer.described.has(name) && isHere(name) && !entry.introduction.includes(code(name)),
      );
      const origin = `Import the functions on this page from [${code(entry.title)}](${entry.name}.md).`;
      return [
        write(
          entry,
          block('ts', entry.importLine),
          entry.introduction,
          ...(entry.topics ? indexOf(entry) : own.flatMap(bodyOf)),
          others.length > 0 && '## Types for the compiler',
          others.length > 0 &&
            `These types are exported so that TypeScript can name them in your declaration files: ${others.toSorted().map(code).join(', ')}.`,
        ),
        ...(entry.topics ? own : []).map((draft) =>
          write(draft.page, `${draft.page.introduction} ${origin}`, ...bodyOf(draft)),
        ),
      ];
    }),
  );
}
