import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Base64;

import org.apache.kafka.common.utils.Exit; // replaced by the name in the release

/**
 * Runs the main methods of Kafka's tools in one JVM. Each line of the input is a command: its standard input, its class and
 * its arguments. Each line of the output is a result: the exit code, the standard output and the standard error. Texts are
 * in Base64 and separated by commas.
 */
public class Tools {
    static class Exited extends Error {}

    static Integer code;

    static void exit(int status, String message) {
        if (code == null) code = status; // some tools catch the error, and exit again
        throw new Exited();
    }

    public static void main(String[] unused) throws Exception {
        BufferedReader commands = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        PrintStream results = System.out;
        ByteArrayOutputStream out = new ByteArrayOutputStream(), err = new ByteArrayOutputStream();
        System.setOut(new PrintStream(out, true, StandardCharsets.UTF_8));
        System.setErr(new PrintStream(err, true, StandardCharsets.UTF_8));
        Exit.setExitProcedure(Tools::exit);
        Exit.setHaltProcedure(Tools::exit);
        for (String line; (line = commands.readLine()) != null; ) {
            String[] words = Arrays.stream(line.split(",", -1))
                .map(word -> new String(Base64.getDecoder().decode(word), StandardCharsets.UTF_8)).toArray(String[]::new);
            System.setIn(new ByteArrayInputStream(words[0].getBytes(StandardCharsets.UTF_8)));
            java.util.List<Runnable> hooks = new java.util.ArrayList<>();
            Exit.setShutdownHookAdder((name, hook) -> hooks.add(hook));
            code = null;
            try {
                Class.forName(words[1]).getMethod("main", String[].class).invoke(null, (Object) Arrays.copyOfRange(words, 2, words.length));
            } catch (InvocationTargetException | ClassNotFoundException e) {
                if (code == null) {
                    code = 1;
                    (e.getCause() != null ? e.getCause() : e).printStackTrace();
                }
            }
            hooks.forEach(Runnable::run);
            Base64.Encoder text = Base64.getEncoder();
            results.println((code == null ? 0 : code) + "," + text.encodeToString(out.toByteArray()) + "," + text.encodeToString(err.toByteArray()));
            results.flush();
            out.reset();
            err.reset();
        }
        Runtime.getRuntime().halt(0);
    }
}
