/** A lint rule: the `pathname` of a file URL is no path. It is percent-encoded, and on Windows it is `/C:/…`. */

const MESSAGE = "the pathname of a file URL is not a path on Windows; use fileURLToPath of node:url";

const plugin: Deno.lint.Plugin = {
  name: "paths",
  rules: {
    pathname: {
      create(context) {
        /** The variables of this file that hold a file URL. */
        const variables = new Set<string>();
        /** The objects whose pathname is read. A function's body is visited before its parameters. */
        const read: Deno.lint.Node[] = [];
        const isFileUrl = (node: Deno.lint.Node | null | undefined): boolean => {
          if (node?.type === "Identifier") return variables.has(node.name);
          if (node?.type === "MemberExpression") return node.object.type === "MetaProperty";
          if (node?.type === "CallExpression") {
            return node.callee.type === "Identifier" ? node.callee.name === "pathToFileURL" : isFileUrl(node.callee);
          }
          return node?.type === "NewExpression" && node.callee.type === "Identifier" && node.callee.name === "URL" &&
            node.arguments.some(isFileUrl);
        };
        return {
          VariableDeclarator({ id, init }) {
            if (!isFileUrl(init)) return;
            if (id.type === "Identifier") variables.add(id.name);
            if (id.type !== "ObjectPattern") return;
            const takes = id.properties.some((each) => each.type === "Property" && isPathname(each.key));
            if (takes) context.report({ node: id, message: MESSAGE });
          },
          AssignmentPattern({ left, right }) {
            if (left.type === "Identifier" && isFileUrl(right)) variables.add(left.name);
          },
          MemberExpression({ object, property }) {
            if (isPathname(property)) read.push(object);
          },
          "Program:exit"() {
            for (const node of read.filter(isFileUrl)) context.report({ node, message: MESSAGE });
          },
        };
      },
    },
  },
};
export default plugin;

function isPathname(node: Deno.lint.Node): boolean {
  return node.type === "Identifier" && node.name === "pathname";
}
